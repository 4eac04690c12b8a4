package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/backup"
	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/cli/internal/process"
	"github.com/quorate/quorate/cli/internal/screen"
	"github.com/quorate/quorate/cli/internal/settings"
)

func (p *program) backupListCommand() *cobra.Command {
	output := settings.OneOf(screen.Table, screen.Table, screen.JSON)
	cmd := &cobra.Command{
		Use:   "list LOCATION",
		Short: "List the histories of regular backups and what can be restored",
		Long: `List the histories in LOCATION, a directory or s3://BUCKET/PREFIX that holds regular backups.
Each restore or recovery starts a new history, named after its cluster id. restore --until
accepts any time or log entry within a window; the log has a gap between two windows.

A history is current, replaced by a later history, waiting for its first backup, or refused
because it ran concurrently with the current history. Exit code 1 means that some files
cannot be read.`,
		Example: "  " + p.Name + " backup list s3://backups/" + p.dirName(),
		Args:    oneLocation,
		RunE: func(cmd *cobra.Command, words []string) error {
			store, err := p.OpenStore(words[0], process.Encryption{})
			if err != nil {
				return failure.New("%v", err)
			}
			histories, readErr := backup.Histories(cmd.Context(), store, p.Service.Name())
			switch {
			case len(histories) == 0 && readErr == nil:
				return failure.New("%s: %v of the service %q", store, backup.ErrNoBackups, p.Service.Name())
			case len(histories) == 0:
			case output.Value == screen.JSON:
				err = json.NewEncoder(p.Out).Encode(histories)
			default:
				_, err = io.WriteString(p.Out, describeHistories(histories))
			}
			if readErr != nil {
				return failure.New("%v", readErr)
			}
			return failure.OfOutput(err)
		},
	}
	cmd.Flags().VarP(&output, "output", "o", "output format")
	return cmd
}

// printWarning says if a state that was opened in a location may have wrong rows, and returns the state without that warning.
func (p *program) printWarning(state io.ReadCloser) io.ReadCloser {
	r, ok := state.(*backup.Reader)
	if !ok || r.Warning() == "" {
		return state
	}
	fmt.Fprintf(p.Log, "warning: %s\n", r.Warning())
	return warnedReader{r}
}

type warnedReader struct{ *backup.Reader }

// Warning keeps package node from logging the warning again.
func (warnedReader) Warning() string { return "" }

// describeHistories returns a paragraph for each history.
func describeHistories(histories []backup.History) string {
	var text strings.Builder
	for i, h := range histories {
		if i > 0 {
			text.WriteString("\n")
		}
		fmt.Fprintf(&text, "history   %s  %s\n", h.Cluster, h.State)
		if h.Parent != "" {
			fmt.Fprintf(&text, "parent    %s  up to log entry %d\n", h.Parent, h.ForkIndex)
		}
		fmt.Fprintf(&text, "last seen %s\n", h.End.Format(time.RFC3339))
		if h.Backups > 0 {
			fmt.Fprintf(&text, "backups   %d, %.1f MB with the log\n", h.Backups, float64(h.Bytes)/1e6)
		}
		for _, name := range h.Suspect {
			fmt.Fprintf(&text, "suspect   %s  may have damaged rows\n", name)
		}
		for _, w := range h.Windows {
			// Both times are rounded inwards, so that --until accepts them.
			from := w.From.Truncate(time.Microsecond).Add(time.Microsecond)
			if !from.After(w.To) {
				fmt.Fprintf(&text, "window    %s to %s, ", from.Format(entryTime), w.To.Format(entryTime))
			} else {
				text.WriteString("window    ")
			}
			fmt.Fprintf(&text, "before log entries %d to %d\n", w.FromIndex, w.ToIndex)
		}
	}
	return text.String()
}
