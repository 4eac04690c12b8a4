package cli

import (
	"regexp"
	"runtime"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/cli/internal/process"
	"github.com/quorate/quorate/cli/internal/settings"
)

// windowsService is a node that the service manager of Windows runs.
type windowsService struct {
	name string
	// account is empty for LocalSystem.
	account string
	// dir is the working directory. The service manager has no setting for it.
	dir string
}

// serviceName matches what is valid as the name of a service and of a source of events, and needs no quotes.
// A repetition such as {1,80} would take milliseconds to compile at each start of the program.
const serviceName = `^[\pL\d_.-]+$`

// serviceCommand exists on all systems, so that an operation SERVICE has the same command on each.
func (p *program) serviceCommand() *cobra.Command {
	var s windowsService
	install := &cobra.Command{
		Use:   "install [flags] serve [flags of serve]",
		Short: "Install a Windows service that starts a node at boot",
		Long: `Install a Windows service that starts a node at boot. As an administrator, put this command
in front of a working serve command. Relative paths keep their meaning. The service does
not inherit this shell's environment variables, so the command refuses a setting in one.

Leave out --alone: after the loss of its disk, the node could form a second cluster. For a
single node, run serve --alone once in a terminal, then install the command without it.

Windows restarts a node that fails, unless its exit code is 2 or 9. The node logs to
the Application log in Event Viewer, or to --log-file.`,
		Example: "  " + p.Name + ` service install serve --data-dir C:\ProgramData\` + p.dirName() + " --http :7300 --peer :7302" +
			` --join "a:7302,b:7302,c:7302" --secret-file cluster.secret`,
		Args: func(_ *cobra.Command, words []string) error { return p.checkServe(words) },
		RunE: func(_ *cobra.Command, words []string) error { return s.install(p, words) },
	}
	install.Flags().StringVar(&s.account, "account", "", `account without a password, such as "NT SERVICE\`+p.dirName()+`" (default: LocalSystem)`)
	uninstall := &cobra.Command{
		Use:   "uninstall",
		Short: "Stop the node and remove its service, keeping its data",
		Args:  settings.NoWords,
		RunE:  func(cmd *cobra.Command, _ []string) error { return s.uninstall(cmd.Context(), p) },
	}
	run := &cobra.Command{
		Use:    "run",
		Short:  "Entry point for the service manager",
		Hidden: true,
		RunE:   func(_ *cobra.Command, words []string) error { return s.run(p, words) },
	}
	settings.PathVar(run.Flags(), &s.dir, "working-dir", "base directory for relative paths")

	cmd := &cobra.Command{
		Use:     "service",
		Short:   "Install or remove a node as a Windows service",
		GroupID: process.GroupServer,
		Hidden:  runtime.GOOS != "windows",
		PersistentPreRunE: func(*cobra.Command, []string) error {
			if !regexp.MustCompile(serviceName).MatchString(s.name) || utf8.RuneCountInString(s.name) > 80 {
				return failure.Usage("--service-name is %q: it can have up to 80 letters, digits and the characters . - _", s.name)
			}
			return nil
		},
	}
	for _, child := range []*cobra.Command{install, uninstall, run} {
		child.Flags().StringVar(&s.name, "service-name", p.dirName(), "service name, unique for each node on this machine")
		child.Flags().SetInterspersed(false) // flags after serve are its own
		cmd.AddCommand(child)
	}
	return cmd
}

// checkServe returns an error unless the words are a serve command with valid flags.
func (p *program) checkServe(words []string) error {
	if len(words) == 0 || words[0] != "serve" {
		return failure.Usage("put the node's command after install, as in: %s service install serve --data-dir DIR ...", p.Name)
	}
	serve := p.serveCommand()
	settings.UseNotation(serve.Flags())
	if err := serve.ParseFlags(words[1:]); err != nil {
		return settings.BadFlag(serve, err)
	}
	return settings.NoWords(serve, serve.Flags().Args())
}

// events is the event log of Windows.
type events interface {
	Info(id uint32, message string) error
	Warning(id uint32, message string) error
	Error(id uint32, message string) error
}

// eventWriter makes an event of each line of the log.
type eventWriter struct{ events }

// logLevel matches the beginning of a line of the log in either format, up to its level.
var logLevel = regexp.MustCompile(`^(?:time=\S+ level=|\{"time":"[^"]+","level":")([A-Z]+)`)

// Write implements io.Writer. A line without a level is the error with which the command ends.
func (w eventWriter) Write(line []byte) (int, error) {
	const (
		id = 1 // its text is the message itself
		// bytesMax is below the 31,839 characters that an event can have.
		bytesMax = 30_000
	)
	message, report := strings.TrimSpace(string(line[:min(len(line), bytesMax)])), w.Error
	if match := logLevel.FindStringSubmatch(message); match != nil && match[1] == "WARN" {
		report = w.Warning
	} else if match != nil && match[1] != "ERROR" {
		report = w.Info
	}
	return len(line), report(id, message)
}
