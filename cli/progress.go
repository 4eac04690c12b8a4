package cli

import (
	"os"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/internal/progress"
)

// showProgress returns a meter on standard error. It is nil if that is no terminal, or has errors as JSON.
func (p *program) showProgress(cmd *cobra.Command) *progress.Meter {
	output := os.Getenv(p.variable("output"))
	if flag := cmd.Flags().Lookup("output"); flag != nil {
		output = flag.Value.String()
	}
	if output == outputJSON || !isTerminal(p.log) {
		return nil
	}
	return progress.Show(p.log)
}
