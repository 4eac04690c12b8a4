package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"

	"github.com/quorate/quorate/internal/text/progress"
)

// warn runs a command, and adds a warning about its command line unless that is empty or the command line is invalid.
func (p *program) warn(warning string, run func() error) error {
	err := run()
	if f, failed := errors.AsType[*failure](err); warning != "" && (!failed || f.exit != exitUsage) {
		p.warnings = append(p.warnings, warning)
	}
	return err
}

// reportWarnings prints the warnings about the command line. With -o json, standard error remains one JSON object, so they
// become a part of f unless that is nil.
func (p *program) reportWarnings(f *failure, asJSON bool) {
	warnings := p.warnings
	p.warnings = nil
	switch {
	case len(warnings) == 0:
	case !asJSON:
		for _, warning := range warnings {
			fmt.Fprintln(p.log, "warning:", warning)
		}
	case f == nil:
		_ = json.NewEncoder(p.log).Encode(map[string]string{"warning": strings.Join(warnings, "; ")}) // there is nowhere else to report it
	case f.Warning == "":
		f.Warning = strings.Join(warnings, "; ")
	default:
		f.Warning += "; " + strings.Join(warnings, "; ")
	}
}

// warningLog returns the log for a command that works on a backup. It prints warnings and errors to standard error, beside
// a meter that may be nil.
func (p *program) warningLog(meter *progress.Meter) *slog.Logger {
	withoutTime := func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == slog.TimeKey {
			return slog.Attr{}
		}
		return a
	}
	return slog.New(slog.NewTextHandler(besideMeter{p.log, meter}, &slog.HandlerOptions{Level: slog.LevelWarn, ReplaceAttr: withoutTime}))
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
