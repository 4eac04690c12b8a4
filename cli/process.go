package cli

import (
	"cmp"
	"context"
	"io"
	"os"
	"os/signal"
	"runtime/debug"
	"slices"
	"strings"
	"syscall"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/sys/dial"
)

// process is what every command needs of one run of the program.
type process struct {
	service *quorate.Service
	// name is the program as the user typed it.
	name string
	in   io.Reader
	out  io.Writer // data only
	log  io.Writer // errors and logs
	*environment
	// ownsSignals is set by cli.Main. Under cli.Run, the signals of the process belong to the calling program.
	ownsSignals bool
	// network opens connections to nodes. Tests change it to run commands on virtual time.
	network *dial.Dialer
}

// newClientFlags returns the flags of a command that calls a node.
func (p *process) newClientFlags() *clientFlags { return newFlags(p.name, p.service, p.network) }

// untilHangup returns a context that also ends at SIGHUP, for a command that has files to remove when its terminal is closed.
func (p *process) untilHangup(ctx context.Context) (context.Context, context.CancelFunc) {
	if !p.ownsSignals || signal.Ignored(syscall.SIGHUP) { // nohup ignores it
		return ctx, func() {}
	}
	return signal.NotifyContext(ctx, syscall.SIGHUP)
}

// typed returns what the user types to run this program, which can be go run.
func (p *process) typed() string {
	build, ok := debug.ReadBuildInfo()
	if ok && strings.Contains(os.Args[0], "go-build") {
		return "go run " + build.Path
	}
	return typedProgram(programPath())
}

// typedAddrs returns --addr as it has to be typed again, with a space before it.
func (p *process) typedAddrs(addrs ...string) string {
	if !slices.Equal(addrs, []string{defaultRESP}) {
		return typedFlag("addr", addrs...)
	}
	return ""
}

// version returns the version of the program, or unknown.
func (p *process) version() string { return cmp.Or(p.service.ProgramVersion(), "unknown") }

// The groups of commands in the help text.
const (
	groupServer     = "server"
	groupClient     = "client"
	groupOperations = "operations"
	groupOwn        = "own"
)
