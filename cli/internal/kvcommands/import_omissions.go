package kvcommands

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/cli/internal/process"
	"github.com/quorate/quorate/cli/internal/remote"
	"github.com/quorate/quorate/cli/internal/screen"
	"github.com/quorate/quorate/internal/ops/dump"
	"github.com/quorate/quorate/internal/text/progress"
	"github.com/quorate/quorate/values"
)

// listedOmissionsMax bounds the omissions in an error in JSON: 40 MiB with the longest keys.
const listedOmissionsMax = 10_000

// omissions reports what an import or an export leaves out. As text, each is a line on standard error immediately.
// In JSON, where standard error is one object, they are the value of the error.
type omissions struct {
	log    io.Writer
	meter  *progress.Meter
	asJSON bool

	count  int
	first  dump.Omission
	listed []Omission
	// ofLine is true if one is a line of the input.
	ofLine bool
}

// Omission is a dump.Omission in JSON.
type Omission struct {
	Line   int            `json:"line,omitempty"`
	DB     int            `json:"db,omitempty"`
	Key    *quorate.Value `json:"key,omitempty"`
	Reason string         `json:"reason"`
}

func newOmissions(p *process.Process, nodes *remote.Flags, meter *progress.Meter) *omissions {
	return &omissions{log: p.Log, meter: meter, asJSON: nodes.Output.Value == screen.JSON}
}

func (o *omissions) add(left dump.Omission) {
	if o.count == 0 {
		o.first = left
	}
	o.count++
	o.ofLine = o.ofLine || left.Line > 0
	switch {
	case !o.asJSON:
		o.meter.Aside(func() { fmt.Fprintln(o.log, "left out:", left) })
	case len(o.listed) < listedOmissionsMax:
		listed := Omission{Line: left.Line, DB: left.Database, Reason: left.Reason}
		if left.Key != nil {
			key := *left.Key // it may have megabytes, or share the memory of a whole reply
			listed.Key = new(values.Bytes(strings.Clone(key[:min(len(key), quorate.KeyBytesMax)])))
		}
		o.listed = append(o.listed, listed)
	}
}

// failure returns the failure of a command that has reached its end, but has left something out.
func (o *omissions) failure(summary string) *failure.Error {
	f := failure.New("%s", summary)
	if o.ofLine {
		f = failure.Usage("%s", summary)
	}
	o.addTo(f)
	return f
}

// AddTo adds the omissions, if there are any, to a failure.
func (o *omissions) addTo(f *failure.Error) {
	if o.count == 0 {
		return
	}
	f.Message += fmt.Sprintf("; left out: %d, such as %v", o.count, o.first)
	if o.asJSON && f.Value == nil {
		f.Value, _ = json.Marshal(map[string]any{"count": o.count, "left_out": o.listed}) // it has only strings and numbers
	}
}
