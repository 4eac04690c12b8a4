package cli

import (
	"io"
	"log/slog"

	"github.com/quorate/quorate/internal/text/progress"
)

// warningLog returns the log for a command that works on a backup. It prints warnings and errors to standard error, beside
// a meter that may be nil.
func (p *program) warningLog(meter *progress.Meter) *slog.Logger {
	withoutTime := func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == slog.TimeKey {
			return slog.Attr{}
		}
		return a
	}
	return slog.New(slog.NewTextHandler(besideMeter{p.Log, meter}, &slog.HandlerOptions{Level: slog.LevelWarn, ReplaceAttr: withoutTime}))
}

// besideMeter writes lines to the terminal on which a meter is shown.
type besideMeter struct {
	to    io.Writer
	meter *progress.Meter
}

// Write implements io.Writer.
func (w besideMeter) Write(line []byte) (n int, err error) {
	w.meter.Aside(func() { n, err = w.to.Write(line) })
	return n, err
}
