package cli

import (
	"os"

	"github.com/spf13/pflag"

	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/cli/internal/settings"
)

// refuseShellVariables fails if a variable sets a flag of serve in this shell, but would not do so in a service: its node would
// silently run without that setting, for example without backups. isSystemWide reports whether services get a variable.
func (p *program) refuseShellVariables(serve []string, isSystemWide func(variable string) bool) error {
	cmd := p.serveCommand()
	settings.UseNotation(cmd.Flags())
	err := cmd.ParseFlags(serve[1:])
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		variable := p.Variable(f.Name)
		if err == nil && !f.Changed && os.Getenv(variable) != "" && !isSystemWide(variable) {
			err = failure.Usage("a service does not get the variable %s of this shell: unset it, or add --%s to the serve command", variable, f.Name)
		}
	})
	return err
}
