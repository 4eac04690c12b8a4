// Package cli is the command line of a service. It has commands that run a node, commands that
// connect to a node, and a command for each operation of the service.
//
// An operation's command has the operation's name in lower case. Its arguments are positional, in
// the order of the fields, or flags; boolean options can only be flags. Its help is the text given
// to quorate.Write or quorate.Read and the doc tags of the fields. An integer with the tag unit:"ms"
// is typed as a duration, such as 90s, and so is one with the unit ns, us or s.
//
// If a built-in command already has the name, the operation's
// command gets the prefix call-: an operation STATUS becomes call-status. Some built-in
// commands, such as upgrade, yield to an operation instead. Either way, the built-in command is reachable with the
// prefix quorate-, as in quorate-upgrade. If a flag that the client uses for the operation, such as --timeout or
// the --id of a write, has the name of an argument, the argument's flag is --arg-id, and the client's flag is --quorate-id. A command line
// whose plain name could mean either one is refused with exit code 2.
//
// An operation can return its result in pages: it then has an argument named after, and its
// result has the fields next and more. Its command prints all pages, or as many rows as a flag --limit says.
// The argument after of such an operation, or of a query that returns a list, is a cursor if it is optional. A cursor and the
// arguments that follow it can only be flags.
//
// The flag --stdin reads an argument from standard input. The value of a flag is always itself.
//
// The option [Command] adds a command of your own. A program links only what it uses, so locations in S3 need the option of
// package s3cli, and the commands export, import and demo that of package kvcli.
//
// Standard output carries only data. Errors and logs go to standard error; with -o json, errors are
// JSON.
package cli

import (
	"context"
	"errors"
	"flag"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/cli/internal/process"
	"github.com/quorate/quorate/cli/internal/screen"
	"github.com/quorate/quorate/cli/internal/settings"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/extension"
	"github.com/quorate/quorate/internal/cluster/datadir"
	"github.com/quorate/quorate/internal/sys/dial"
	"github.com/quorate/quorate/internal/sys/job"
	"github.com/quorate/quorate/respapi"
	"github.com/quorate/quorate/server"
)

// Main runs the command line of the process and exits with its exit code. The settings of a node, the
// connection, the timeout and the output have environment variables that begin with the name of the service: TICKETS_ADDR is
// --addr of the service tickets. An interrupt or SIGTERM stops the command gracefully; a second signal stops it immediately.
// While lock runs a command, signals are forwarded to that command instead.
//
// While serve or dev runs, the default logger of package slog writes to the node's log, unless the program has set its own.
func Main(service *quorate.Service, options ...Option) {
	// Without this, cobra refuses to run if it is started from the Windows Explorer.
	cobra.MousetrapHelpText = ""
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop)
	var ran *program
	options = append(slices.Clip(options), newOption(func(p *program) { ran, p.OwnsSignals = p, true }))
	code := Run(ctx, service, os.Args[1:], os.Stdin, os.Stdout, os.Stderr, options...)
	if ran.interrupted {
		job.DieOfInterrupt()
	}
	os.Exit(code)
}

// Run runs one command and returns its exit code. If ctx is canceled, it stops the command
// gracefully. It forwards no signals to a command under lock, which gets SIGTERM when ctx is canceled.
func Run(ctx context.Context, service *quorate.Service, args []string, in io.Reader, out, log io.Writer, options ...Option) int {
	p := newProgram(service, programName(), in, out, log)
	for _, option := range options {
		option(&optionTarget{p})
	}
	defer p.Network.Close()
	return p.run(ctx, args)
}

// run runs one command and returns its exit code.
func (p *program) run(ctx context.Context, args []string) int {
	f := p.execute(ctx, args)
	if f == nil {
		return failure.ExitOK
	}
	if errors.Is(f.Cause, datadir.ErrUnmigrated) {
		f.Message = p.withOwnNames(f.Message)
	}
	f.Print(p.Log, p.wantsJSON(args))
	return f.Exit
}

// execute runs one command and returns its failure, or nil.
func (p *program) execute(ctx context.Context, args []string) *failure.Error {
	if f := p.checkOwnNames(); f != nil {
		return f
	}
	if p.KVCommands != nil && !p.hasKV {
		return failure.Usage("kvcli.Option needs a service that includes kv.Service: add that to its Define, or remove the option")
	}
	root := p.rootCommand()
	if p.invalid != nil {
		return p.invalid
	}
	if len(args) > 0 && (strings.TrimPrefix(args[0], settings.ReservedPrefix) == "completion" || strings.HasPrefix(args[0], cobra.ShellCompRequestCmd)) {
		root.Use = filepath.Base(p.Name) // the shell completes it by this name
	}
	call, spellings, f := p.resolveShadowed(root, args)
	if f != nil {
		return f
	}
	if call != nil {
		root, args = p.rootCommand(), call
	}
	p.args = args
	root.SetArgs(protectNegatives(root, args))
	ran, err := root.ExecuteContextC(ctx)
	f, ok := errors.AsType[*failure.Error](err)
	if err != nil && !ok {
		f = p.cobraFailure(ran, err) // all other errors are *failure
	}
	if f != nil && f.Exit == failure.ExitUsage && spellings != "" {
		f.Message += "; " + spellings
	}
	return f
}

// program is one run of the binary.
type program struct {
	*process.Process
	// hasKV is the result of findKV.
	hasKV bool
	// locks is nil unless the service includes lease.Service.
	locks *extension.Locks
	table respapi.Table
	// tasks and listeners run beside the node of serve and dev.
	tasks     []server.Task
	listeners []server.Listener
	wrap      func(quorate.Executor) quorate.Executor // server.Config.Wrap
	// ownFlags is the flags that the option Flags adds to serve and dev.
	ownFlags    []*flag.Flag
	ownCommands []ownCommand
	// invalid is the failure of an option that rootCommand could not apply, or nil.
	invalid *failure.Error
	// commandOf has the name of the command of each operation.
	commandOf map[string]string
	// calls has the arguments and the command of each operation.
	calls []*argumentFlags
	// args is the command line as it was typed.
	args []string
	// yielded has pairs of names: that of a built-in command which an operation has taken, and its reserved name.
	yielded []string

	// hangup gets SIGHUP, or what a Windows service gets instead.
	hangup chan os.Signal
	// interrupted is whether the command of lock has died of a SIGINT that this process has received too.
	interrupted bool

	// sleep is loadgen.Config.Sleep. Tests change it to run commands on virtual time.
	sleep func(time.Duration)
}

func newProgram(service *quorate.Service, name string, in io.Reader, out, log io.Writer) *program {
	p := &program{
		Process: &process.Process{Service: service, Name: name, In: in, Out: out, Log: log, Network: new(dial.Dialer)},
		hangup:  make(chan os.Signal, 1),
	}
	if screen.IsTerminal(out) {
		p.Out = &screen.Terminal{File: out}
	}
	p.hasKV = p.findKV()
	p.locks = extension.LocksOf(service)
	p.Environment = settings.NewEnvironment(service.Name())
	if p.namedKV() && p.hasKV {
		p.Environment = settings.NewEnvironment(builtInName)
	}
	return p
}

// programName returns the program's name as the user typed it, such as ./quorate.
func programName() string {
	name := screen.ProgramPath()
	if strings.Contains(name, "go-build") || strings.Contains(name, " ") {
		return filepath.Base(name)
	}
	return name
}

func (p *program) rootCommand() *cobra.Command {
	root := &cobra.Command{
		Use:   p.Name,
		Short: "Run and use the " + p.Service.Name() + " service",
		Long: "Run and use the " + p.Service.Name() + ` service: replicated, durable and linearizable.

A flag with an environment variable next to it can also be set with that variable.
Exit codes: 0 ok, 1 failure, 2 usage, 3 not found, 4 unavailable or outcome
unknown, 6 conflict. bench also uses 8 (objective missed) and 130 (interrupted).
serve uses 9 when a restart would not help: see serve --help.`,
		SilenceErrors: true,
		SilenceUsage:  true,
		// Without a template: once text/template can run, the linker keeps every exported method.
		Version: p.build(),
	}
	root.SetIn(p.In)
	root.SetOut(p.Out)
	root.SetErr(p.Log)
	root.SetFlagErrorFunc(settings.BadFlag)
	root.AddGroup(
		&cobra.Group{ID: process.GroupServer, Title: "Run a node:"},
		&cobra.Group{ID: process.GroupClient, Title: "Use a cluster:"},
		&cobra.Group{ID: process.GroupOperations, Title: "Operations of the " + p.Service.Name() + " service:"},
		&cobra.Group{ID: process.GroupOwn, Title: "Commands of this program:"},
	)
	root.AddCommand(p.devCommand(), p.serveCommand(), p.restoreCommand(), p.recoverCommand(), p.statusCommand(), p.membersCommand(), p.backupCommand(), p.benchCommand(), p.versionCommand())
	root.AddCommand(p.secretCommand(), p.caCommand(), p.usersCommand(), p.auditCommand(), p.topCommand())
	root.AddCommand(p.configCommand(), p.healthCommand(), p.manCommand(), p.serviceCommand())
	if len(bridge.Watches(p.Service)) > 0 {
		root.AddCommand(p.watchCommand())
	}
	root.AddCommand(p.operationCommands(root.Commands())...)
	p.reserveShadowing(root)
	p.invalid = p.addOwnCommands(root)
	p.addYielding(root)
	p.Declare("lock-token")
	p.Bind(root)
	p.useOverview(root)
	settings.KeepHelpPlain(root)
	return root
}

// wantsJSON reports whether errors should be JSON. It looks for the flag itself, because the error
// may be that the flags are invalid.
func (p *program) wantsJSON(args []string) bool {
	asked := os.Getenv(p.Variable("output"))
	for i, arg := range args {
		for _, name := range []string{"--output", "--" + settings.ReservedPrefix + "output", "-o"} {
			if arg == name && i+1 < len(args) {
				asked = args[i+1]
			} else if word, ok := strings.CutPrefix(arg, name); ok {
				asked = strings.TrimPrefix(word, "=")
			}
		}
	}
	return settings.IsChoice(asked, screen.JSON)
}
