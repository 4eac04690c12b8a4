package process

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

	"github.com/spf13/cobra"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/backup"
	"github.com/quorate/quorate/cli/internal/remote"
	"github.com/quorate/quorate/cli/internal/screen"
	"github.com/quorate/quorate/cli/internal/settings"
	"github.com/quorate/quorate/internal/sys/dial"
	"github.com/quorate/quorate/internal/text/shellword"
	"github.com/quorate/quorate/respapi"
	"github.com/quorate/quorate/web"
)

// Process is what every command needs of one run of the program.
type Process struct {
	Service *quorate.Service
	// Name is the program as the user typed it.
	Name string
	In   io.Reader
	Out  io.Writer // data only
	Log  io.Writer // errors and logs
	*settings.Environment
	// OwnsSignals is set by cli.Main. Under cli.Run, the signals of the process belong to the calling program.
	OwnsSignals bool
	// Network opens connections to nodes. Tests change it to run commands on virtual time.
	Network *dial.Dialer
	// OpenS3 opens a store in S3. It is nil without the option of package s3cli.
	OpenS3 func(location string, encryption Encryption) (backup.Store, error)
	// KVCommands is kvcommands.All, or nil without the option of package kvcli.
	KVCommands func(*Process, respapi.Table, func(flags string) *web.CommandLine) []*cobra.Command
}

// NewOption returns a cli.Option that configures the process. T is the unexported parameter of such an option.
func NewOption[Option ~func(T), T interface{ Process() any }](configure func(*Process)) Option {
	return func(target T) { configure(target.Process().(*Process)) }
}

// NewClientFlags returns the flags of a command that calls a node.
func (p *Process) NewClientFlags() *remote.Flags {
	return remote.NewFlags(p.Name, p.Service, p.Network)
}

// UntilHangup returns a context that also ends at SIGHUP, for a command that has files to remove when its terminal is closed.
func (p *Process) UntilHangup(ctx context.Context) (context.Context, context.CancelFunc) {
	if !p.OwnsSignals || signal.Ignored(syscall.SIGHUP) { // nohup ignores it
		return ctx, func() {}
	}
	return signal.NotifyContext(ctx, syscall.SIGHUP)
}

// Typed returns what the user types to run this program, which can be go run.
func (p *Process) Typed() string {
	build, ok := debug.ReadBuildInfo()
	if ok && strings.Contains(os.Args[0], "go-build") {
		return goRun(build)
	}
	return screen.TypedProgram(screen.ProgramPath())
}

// goRun returns the command that runs a build again. With other tags or compiler flags, Go would compile much of it anew.
func goRun(build *debug.BuildInfo) string {
	var tags, compilerFlags string
	for _, setting := range build.Settings {
		switch {
		case setting.Key == "-tags":
			tags = "-tags " + shellword.Or(setting.Value, "TAGS") + " "
		case setting.Key == "-gcflags" && shellword.IsPlain(setting.Value): // the program also works without them
			compilerFlags = "-gcflags " + setting.Value + " "
		}
	}
	return "go run " + tags + compilerFlags + build.Path
}

// TypedAddrs returns --addr as it has to be typed again, with a space before it.
func (p *Process) TypedAddrs(addrs ...string) string {
	if !slices.Equal(addrs, []string{settings.DefaultRESP}) {
		return screen.TypedFlag("addr", addrs...)
	}
	return ""
}

// Version returns the version of the program, or unknown.
func (p *Process) Version() string { return cmp.Or(p.Service.ProgramVersion(), "unknown") }

// The groups of commands in the help text.
const (
	GroupServer     = "server"
	GroupClient     = "client"
	GroupOperations = "operations"
	GroupOwn        = "own"
)
