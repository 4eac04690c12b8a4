package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/quorate/quorate/cli/internal/screen"
	"github.com/quorate/quorate/internal/ops/monitor"
	"github.com/quorate/quorate/internal/text/notation"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/values"
)

const (
	// topSamples and topEvents bound how many of the newest are shown.
	topSamples, topEvents = 50, 6
	// topCauses is how many concerns take precedence over the members.
	topCauses = 5
	// figureColumns is the width of the label and the figure before a chart.
	figureColumns = 21
	// clearScreen moves the cursor to the top, and erases what is below it.
	clearScreen = "\x1b[H\x1b[J"
)

// The ranks of the lines, in the order in which they get room on the screen.
const (
	rankHeadline = iota
	rankCause
	rankFirstLock
	rankMember
	rankFirstStep
	rankLaterCause
	rankFact
	rankStep
	rankChart
	rankObserver
	rankLaterLock
	rankSpace
	rankEvent // of the newest; each older event has the next rank
)

// topScreen is what top shows.
type topScreen struct {
	program *program
	// flags ends each command on the screen, so that it reaches the same cluster.
	flags string
	view  monitor.View
	locks lockPanel
}

// print prints the screen, in place of the previous screen if clears is set.
func (t *topScreen) print(out io.Writer, format string, clears bool) error {
	if format != screen.Table {
		return t.printJSON(out)
	}
	text := t.text(screen.Size{}) + "\n"
	if clears {
		text = clearScreen + t.text(screen.SizeOf(out))
	}
	_, err := io.WriteString(screen.Unescaped(out), text)
	return err
}

func (t *topScreen) printJSON(out io.Writer) error {
	shown := struct {
		monitor.View
		Locks json.RawMessage `json:"locks,omitempty"`
	}{View: t.view}
	shown.Samples = shown.Samples[max(0, len(shown.Samples)-topSamples):]
	if t.locks.summary != nil {
		locks, err := values.Of(*t.locks.summary)
		if err != nil {
			return err
		}
		shown.Locks = screen.JSONOf(locks)
	}
	return json.NewEncoder(out).Encode(shown)
}

func (t *topScreen) text(size screen.Size) string {
	sections := [][]screen.Line{t.attentionLines()}
	answers := len(t.view.Members) > 0
	if answers { // otherwise the last figures would pass for current ones
		sections = append(sections, memberLines(t.view.Members), slices.Concat(t.lockLines(), factLines(t.view.Facts)), chartLines(t.view.Samples, size))
	}
	lines := []screen.Line{{Text: screen.Escape(t.view.Summary), Rank: rankHeadline, Wraps: !answers}}
	for _, section := range append(sections, eventLines(t.view.Events)) {
		if len(section) > 0 {
			lines = append(lines, screen.Line{Rank: rankSpace, Optional: true})
			lines = append(lines, section...)
		}
	}
	return size.Fit(lines)
}

// labeled returns a line that may be clipped, and wrapped a line that may not.
func labeled(rank int, label, text string) screen.Line {
	return screen.Line{Text: screen.Escape(fmt.Sprintf("%-8s %s", label, text)), Rank: rank}
}

func wrapped(rank int, label, text string) screen.Line {
	line := labeled(rank, label, text)
	line.Wraps = true
	return line
}

func (t *topScreen) attentionLines() (lines []screen.Line) {
	for i, c := range t.view.Status.Attention {
		cause, step := rankCause, rankStep
		if i == 0 {
			cause, step = rankHeadline, rankFirstStep
		} else if i >= topCauses {
			cause = rankLaterCause
		}
		lines = append(lines, labeled(cause, string(c.Severity), c.Cause))
		if c.Detail != "" {
			lines = append(lines, labeled(step, "  error", c.Detail))
		}
		lines = append(lines, wrapped(step, "  next", t.program.withOwnCommands(c.Next, t.flags)), labeled(rankSpace, "  see", c.Manual))
	}
	return lines
}

func memberLines(members []monitor.Member) (lines []screen.Line) {
	var text strings.Builder
	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "NAME\tROLE\tLAG\tCONTACT\tCALLS/S\tDATA\tLOG\tFREE\tADDRESS")
	for _, m := range members {
		figures, sizes := fmt.Sprintf("%d\tnow\t%.0f", m.Lag, m.Rate), "-\t-\t-"
		if !m.Reached {
			figures = "-\t" + lastContact(m.Member) + "\t-"
		}
		if u := m.Usage; u != (node.Usage{}) {
			sizes = sizeIfKnown(u.StateBytes) + "\t" + sizeIfKnown(u.LogBytes) + "\t" + sizeIfKnown(u.FreeBytes)
		}
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s\n", screen.Escape(m.Name), screen.Escape(m.Duty), figures, sizes, screen.Escape(m.Peer))
	}
	_ = table.Flush() // a builder takes everything
	for line := range strings.Lines(text.String()) {
		lines = append(lines, screen.Line{Text: strings.TrimSuffix(line, "\n"), Rank: rankMember})
	}
	for i, m := range members {
		if monitor.IsObserver(m.Member) {
			lines[1+i].Rank = rankObserver // after the header
		}
	}
	return lines
}

func sizeIfKnown(bytes int64) string {
	if bytes < 0 {
		return "-"
	}
	return notation.FormatBytes(bytes)
}

func factLines(facts []monitor.Fact) (lines []screen.Line) {
	for _, fact := range facts {
		lines = append(lines, labeled(rankFact, fact.Label, fact.Text))
	}
	return lines
}

func eventLines(events []monitor.Event) (lines []screen.Line) {
	events = events[max(0, len(events)-topEvents):]
	for i, e := range events {
		text := notation.FormatTime(time.UnixMilli(e.Time).Truncate(time.Second)) + "  " + screen.Escape(e.Text)
		lines = append(lines, screen.Line{Text: text, Rank: rankEvent + len(events) - 1 - i, Optional: true})
	}
	return lines
}

func chartLines(samples []monitor.Sample, size screen.Size) (lines []screen.Line) {
	count := topSamples
	if size.Columns > 0 {
		count = min(count, max(size.Columns-figureColumns, 1))
	}
	samples = samples[max(0, len(samples)-count):]
	for _, row := range []struct {
		format string
		of     func(monitor.Sample) float32
	}{
		{"writes %9.0f /s", func(s monitor.Sample) float32 { return s.Writes }},
		{"reads  %9.0f /s", func(s monitor.Sample) float32 { return s.Reads }},
		{"failed %9.0f /s", func(s monitor.Sample) float32 { return s.Failed }},
		{"p50    %9.2f ms", func(s monitor.Sample) float32 { return s.P50 }},
		{"p99    %9.2f ms", func(s monitor.Sample) float32 { return s.P99 }},
	} {
		chart, last := sparkline(samples, row.of)
		lines = append(lines, screen.Line{Text: strings.TrimRight(fmt.Sprintf(row.format, last)+"  "+chart, " "), Rank: rankChart})
	}
	return lines
}

// sparkline draws a value of each sample as one character, from 0 to the highest. It also returns the last value.
func sparkline(samples []monitor.Sample, of func(monitor.Sample) float32) (chart string, last float32) {
	bars, highest := []rune("▁▂▃▄▅▆▇█"), float32(0)
	for _, s := range samples {
		highest = max(highest, of(s))
	}
	for _, s := range samples {
		bar := ' '
		if last = of(s); last > 0 {
			bar = bars[int(last/highest*float32(len(bars)-1))]
		}
		chart += string(bar)
	}
	return chart, last
}
