package cli

import (
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/internal/text/progress"
)

// showProgress returns a meter on standard error. It is nil if that is no terminal, or has errors as JSON.
func (p *process) showProgress(cmd *cobra.Command) *progress.Meter {
	output := os.Getenv(p.variable("output"))
	if flag := cmd.Flags().Lookup("output"); flag != nil {
		output = flag.Value.String()
	}
	if output == outputJSON || !isTerminal(p.log) {
		return nil
	}
	return progress.Show(p.log)
}

// meteredOutput returns standard output as a step of a meter. If the output is a terminal too, its first byte stops
// the meter instead, whose line would garble it.
func (p *process) meteredOutput(meter *progress.Meter, step string) io.Writer {
	if isTerminal(p.out) {
		return afterMeter{meter, p.out}
	}
	return meter.Writer(step, p.out)
}

// afterMeter stops a meter before it writes.
type afterMeter struct {
	meter *progress.Meter
	w     io.Writer
}

// Write implements io.Writer.
func (a afterMeter) Write(p []byte) (int, error) {
	a.meter.Stop()
	return a.w.Write(p)
}
