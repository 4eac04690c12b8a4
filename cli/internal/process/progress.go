package process

import (
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/cli/internal/screen"
	"github.com/quorate/quorate/internal/text/progress"
)

// ShowProgress returns a meter on standard error. It is nil if that is no terminal, or has errors as JSON.
func (p *Process) ShowProgress(cmd *cobra.Command) *progress.Meter {
	output := os.Getenv(p.Variable("output"))
	if flag := cmd.Flags().Lookup("output"); flag != nil {
		output = flag.Value.String()
	}
	if output == screen.JSON || !screen.IsTerminal(p.Log) {
		return nil
	}
	return progress.Show(p.Log)
}

// MeteredOutput returns standard output as a step of a meter. If the output is a terminal too, its first byte stops
// the meter instead, whose line would garble it.
func (p *Process) MeteredOutput(meter *progress.Meter, step string) io.Writer {
	if screen.IsTerminal(p.Out) {
		return afterMeter{meter, p.Out}
	}
	return meter.Writer(step, p.Out)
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
