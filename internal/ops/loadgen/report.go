package loadgen

import (
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/quorate/quorate"
)

// The formats of Report.Write.
const (
	Table = "table"
	JSON  = "json"
	CSV   = "csv"
	HGRM  = "hgrm" // the distribution of the latencies, for the plotter of HdrHistogram
)

// Report is the result of a load with its settings.
type Report struct {
	Proto      string   `json:"proto"`
	Addrs      []string `json:"addrs"`
	Missing    []string `json:"missing,omitempty"`
	Mix        string   `json:"mix"`
	Clients    uint64   `json:"clients"`
	Pipeline   uint64   `json:"pipeline"`
	KeySpace   uint64   `json:"key_space"`
	ValueBytes uint64   `json:"value_bytes,omitempty"`
	Stale      string   `json:"stale,omitempty"`
	Seed       uint64   `json:"seed"`
	Loop       string   `json:"loop"` // open or closed
	RateAsked  uint64   `json:"rate_asked,omitempty"`
	Warmup     float64  `json:"warmup_seconds"`
	Result
	SLO []verdict `json:"slo,omitempty"`

	load *Load
}

// latencyNames are the latencies in a report.
var latencyNames = [...]string{"mean", "p50", "p90", "p99", "p99.9", "max"}

func (l *Load) report(result *Result) *Report {
	r := &Report{
		Proto: l.Proto, Addrs: l.reached, Missing: l.missing, Mix: l.mix.String(), Clients: l.Clients, Pipeline: l.Pipeline,
		KeySpace: l.KeySpace, Seed: l.Seed, Loop: "closed", RateAsked: l.Rate, Warmup: l.Warmup.Seconds(), Result: *result, load: l,
	}
	if len(l.Calls) == 0 {
		r.ValueBytes = l.ValueSize
	}
	if l.Stale > 0 {
		r.Stale = l.Stale.String()
	}
	if l.Rate > 0 {
		r.Loop = "open"
	}
	r.Latency = make(map[string]float64)
	if r.measured() {
		for _, name := range latencyNames {
			r.Latency[name] = float64(r.latency(name).Microseconds()) / 1000
		}
	}
	for _, o := range l.objectives {
		r.SLO = append(r.SLO, r.judge(o))
	}
	return r
}

// Missed returns the objectives that were missed, in a sentence; empty if there are none.
func (r *Report) Missed() string {
	var missed []string
	for _, v := range r.SLO {
		if !v.Met {
			missed = append(missed, fmt.Sprintf("%s (%v)", v.Objective, v))
		}
	}
	return strings.Join(missed, ", ")
}

// Err returns why no call was answered, or nil if one was.
func (r *Report) Err() error {
	if r.Answered > 0 {
		return nil
	}
	for _, outcome := range []string{unknown, notApplied, other} {
		err := r.Failed[outcome].err
		if e, ok := errors.AsType[*quorate.Error](err); ok {
			return &quorate.Error{Code: e.Code, OutcomeUnknown: e.OutcomeUnknown, Field: e.Field, Value: e.Value,
				Message: "no call was answered; first error: " + e.Error()}
		} else if err != nil {
			return quorate.Errorf(quorate.CodeFailed, "no call was answered; first error: %v", err)
		}
	}
	return &quorate.Error{Code: quorate.CodeUnavailable, OutcomeUnknown: true, Message: fmt.Sprintf("no call was answered within %.3g s", r.Elapsed)}
}

// Write writes the report in a format. The notes of HGRM go to log, since the format has no room
// for them.
func (r *Report) Write(out, log io.Writer, format string) error {
	switch format {
	case JSON:
		encoder := json.NewEncoder(out)
		encoder.SetEscapeHTML(false) // keep the < of objectives
		return encoder.Encode(r)
	case CSV:
		w := csv.NewWriter(out)
		return w.WriteAll(r.row("_ms", func(n int64) string { return strconv.FormatInt(n, 10) },
			func(d time.Duration) string { return fmt.Sprintf("%.3f", float64(d)/float64(time.Millisecond)) }))
	case HGRM:
		for _, line := range r.notes() {
			fmt.Fprintf(log, "%s: %s\n", line[0], line[1])
		}
		const ticksPerHalf = 5 // the default of HdrHistogram
		_, err := r.histogram.PercentilesPrint(out, ticksPerHalf, float64(time.Millisecond/latencyUnit))
		return err
	}
	w := tabwriter.NewWriter(out, 0, 0, 1, ' ', 0)
	for _, line := range r.summary() {
		fmt.Fprintf(w, "%s\t%s\n", line[0], line[1])
	}
	if err := w.Flush(); err != nil {
		return err
	}
	if err := r.writeBars(out); err != nil {
		return err
	}
	rows := r.row("", grouped, milliseconds)
	rows[1][1] = strings.ReplaceAll(rows[1][1], "|", `\|`)
	rule := make([]string, len(rows[0]))
	for i := range rule {
		rule[i] = "---"
	}
	_, err := fmt.Fprintf(out, "\n| %s |\n| %s |\n| %s |\n", strings.Join(rows[0], " | "), strings.Join(rule, " | "), strings.Join(rows[1], " | "))
	return err
}

// summary returns the lines of the table: names and texts.
func (r *Report) summary() [][2]string {
	lines := [][2]string{
		{"work", r.work()},
		{"nodes", strings.Join(r.Addrs, ", ")},
		{"loop", "closed loop: latency counts from when a client was free"},
		{"answered", fmt.Sprintf("%s in %.2f s: %s/s", grouped(r.Answered), r.Elapsed, grouped(int64(r.Rate+0.5)))},
	}
	if r.RateAsked > 0 {
		lines[2][1] = fmt.Sprintf("open loop at %s/s: latency counts from when a call was due", grouped(int64(r.RateAsked)))
	}
	if r.measured() {
		for _, name := range latencyNames {
			lines = append(lines, [2]string{name, milliseconds(r.latency(name))})
		}
	}
	lines = append(lines, r.notes()...)
	for _, v := range r.SLO {
		met := "missed"
		if v.Met {
			met = "met"
		}
		lines = append(lines, [2]string{"slo", fmt.Sprintf("%s %s: %v", v.Objective, met, v)})
	}
	if l := r.load; len(l.Calls) == 0 && l.mix.writes() && !l.Clean {
		lines = append(lines, [2]string{"keys", "those that begin with " + KeyPrefix + " remain: --clean deletes them"})
	}
	return lines
}

func (r *Report) work() string {
	text := fmt.Sprintf("%s over %s, %s clients", r.Mix, r.Proto, grouped(int64(r.Clients)))
	if r.Pipeline > 1 {
		text += fmt.Sprintf(", %d calls at once", r.Pipeline)
	}
	switch {
	case len(r.load.Calls) == 0:
		text += fmt.Sprintf(", values of %d bytes under %s keys, seed %d", r.ValueBytes, grouped(int64(r.KeySpace)), r.Seed)
	case r.load.mix.varies():
		text += fmt.Sprintf(", %s below %s, seed %d", Placeholder, grouped(int64(r.KeySpace)), r.Seed)
	}
	if r.Stale != "" {
		text += ", queries may be " + r.Stale + " old"
	}
	return text
}

// notes returns lines about what went wrong.
func (r *Report) notes() (lines [][2]string) {
	note := func(name, format string, args ...any) {
		lines = append(lines, [2]string{name, fmt.Sprintf(format, args...)})
	}
	for _, outcome := range []string{notApplied, unknown, other} {
		if f := r.Failed[outcome]; f.Calls > 0 {
			note("failed", "%s %s; first error: %.200s", grouped(f.Calls), outcome, strings.ReplaceAll(f.First, "\n", "; "))
		}
	}
	if r.Backlog > 0 {
		note("backlog", "could not keep the rate: %s calls were still waiting", grouped(r.Backlog))
	}
	if sent := r.Waiting - r.Backlog; sent > 0 {
		note("waiting", "%s calls had no answer when the run ended", grouped(sent))
	}
	if r.Waiting > 0 {
		note("latencies", "include the calls without an answer, with the time they have waited")
	}
	if len(r.Missing) > 0 {
		note("missing", "nothing answers at %s", strings.Join(r.Missing, ", "))
	}
	if r.Interrupted {
		note("interrupted", "after %.2f s", r.Elapsed)
	}
	return lines
}

// row returns the report as one row below its header.
func (r *Report) row(unit string, number func(int64) string, latency func(time.Duration) string) [][]string {
	asked := "max"
	if r.RateAsked > 0 {
		asked = number(int64(r.RateAsked))
	}
	header := []string{"proto", "mix", "clients", "pipeline", "asked/s", "answered/s"}
	row := []string{r.Proto, r.Mix, number(int64(r.Clients)), number(int64(r.Pipeline)), asked, number(int64(r.Rate + 0.5))}
	for _, name := range latencyNames {
		text := ""
		if r.measured() {
			text = latency(r.latency(name))
		}
		header, row = append(header, name+unit), append(row, text)
	}
	return [][]string{append(header, "failed", "waiting"), append(row, number(r.failures()), number(r.Waiting))}
}

// milliseconds formats a duration with three digits.
func milliseconds(d time.Duration) string {
	digits := 3
	for limit := time.Millisecond; digits > 0 && d >= limit; limit *= 10 {
		digits--
	}
	return strconv.FormatFloat(float64(d)/float64(time.Millisecond), 'f', digits, 64) + " ms"
}

// grouped formats a number with a comma before every three digits.
func grouped(n int64) string {
	digits := strconv.FormatInt(n, 10)
	for at := len(digits) - 3; at > 0 && digits[at-1] != '-'; at -= 3 {
		digits = digits[:at] + "," + digits[at:]
	}
	return digits
}
