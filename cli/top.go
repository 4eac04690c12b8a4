package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/internal/ops/monitor"
	"github.com/quorate/quorate/internal/text/notation"
)

const (
	// topSamples and topEvents are how many of the newest fit a terminal of 80 by 24.
	topSamples, topEvents = 50, 6
	// clearScreen moves the cursor to the top, and erases what is below it.
	clearScreen = "\x1b[H\x1b[J"
)

func (p *program) topCommand() *cobra.Command {
	nodes := p.newClientFlags()
	var count uint64
	cmd := &cobra.Command{
		Use:   "top",
		Short: "Monitor a cluster: members, calls per second, latency and events",
		Long: `Show the state of a cluster once a second, until interrupted. Calls are summed over
all reachable members. Charts and events cover the time since the command started.

Pass several addresses to --addr so that the command keeps running if a node fails.`,
		GroupID: groupClient,
		Args:    noWords,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := nodes.check(); err != nil {
				return err
			}
			return top(cmd.Context(), nodes, p.out, count)
		},
	}
	nodes.addTo(cmd)
	cmd.Flags().Uint64VarP(&count, "count", "n", 0, "exit after this many refreshes; 0 for no limit")
	return cmd
}

// top prints one screen a second. Only the first must be answered.
func top(ctx context.Context, nodes *clientFlags, out io.Writer, count uint64) error {
	_, status, err := nodes.readStatus(ctx, nodes.timeout)
	if err != nil {
		return err
	}
	restore, clears := enableEscapes(out)
	defer restore()
	var m monitor.Monitor
	view := m.Observe(time.Now(), status)
	ticker := time.NewTicker(time.Second)
	defer ticker.Stop()
	for shown := uint64(0); shown < count || count == 0; shown++ {
		select {
		case <-ticker.C:
		case <-ctx.Done():
		}
		_, status, err := nodes.readStatus(ctx, min(nodes.timeout, pollTimeout))
		switch {
		case ctx.Err() != nil:
			return nil
		case err == nil:
			view = m.Observe(time.Now(), status)
		default:
			view.Summary, view.Health, view.Members = err.Error(), "down", nil
		}
		if err := printScreen(out, view, nodes.output.value, clears); err != nil {
			return printed(err)
		}
	}
	return nil
}

// printScreen prints a view, in place of the previous one if clears is set.
func printScreen(out io.Writer, view monitor.View, format string, clears bool) error {
	view.Samples = view.Samples[max(0, len(view.Samples)-topSamples):]
	if format != outputTable {
		return json.NewEncoder(out).Encode(view)
	}
	var screen bytes.Buffer
	fmt.Fprintf(&screen, "%s\n\n", escape(view.Summary))
	if len(view.Members) > 0 { // otherwise the last figures would pass for current ones
		printFigures(&screen, view)
		if view.Backups != "" {
			fmt.Fprintf(&screen, "backups  %s\n\n", escape(view.Backups))
		}
		if len(view.Damage) > 0 {
			printLabeled(&screen, "damage", view.Damage)
			fmt.Fprintln(&screen)
		}
		if len(view.Jobs) > 0 {
			printLabeled(&screen, "job", view.Jobs)
			fmt.Fprintln(&screen)
		}
	}
	for _, e := range view.Events[max(0, len(view.Events)-topEvents):] {
		fmt.Fprintf(&screen, "%s  %s\n", notation.FormatTime(time.UnixMilli(e.Time).Truncate(time.Second)), escape(e.Text))
	}
	screen.WriteByte('\n')
	text := escapeLines(screen.String())
	if clears {
		text = clearScreen + text
	}
	_, err := io.WriteString(unescaped(out), text)
	return err
}

// printFigures prints the members and the charts.
func printFigures(screen *bytes.Buffer, view monitor.View) {
	table := tabwriter.NewWriter(screen, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "NAME\tADDRESS\tROLE\tLAG\tCONTACT\tCALLS/S")
	for _, m := range view.Members {
		lag, contact, rate := strconv.FormatUint(m.Lag, 10), "now", fmt.Sprintf("%.0f", m.Rate)
		if !m.Reached {
			lag, contact, rate = "-", lastContact(m.Member), "-"
		}
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s\t%s\n", escape(m.Name), m.Peer, m.Duty, lag, contact, rate)
	}
	_ = table.Flush() // a buffer takes everything
	for _, m := range view.Members {
		if m.NotReady != "" {
			fmt.Fprintln(screen, cannotServe(m.Member))
		}
	}
	screen.WriteByte('\n')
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
		chart, last := sparkline(view.Samples, row.of)
		fmt.Fprintln(screen, strings.TrimRight(fmt.Sprintf(row.format, last)+"  "+chart, " "))
	}
	screen.WriteByte('\n')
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
