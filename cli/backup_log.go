package cli

import (
	"bufio"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf16"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/backup"
	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/cli/internal/process"
	"github.com/quorate/quorate/cli/internal/screen"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/extension"
	"github.com/quorate/quorate/internal/rowtool"
)

// entryTime is the form in which the time of a log entry is printed. It is rounded down, so that --until
// that time excludes the entry.
const entryTime = "2006-01-02T15:04:05.000000Z"

func (p *program) backupLogCommand() *cobra.Command {
	var since moment
	var withLeases bool
	cmd := &cobra.Command{
		Use:   "log LOCATION",
		Short: "List archived writes, to choose a point for restore --until",
		Long: `List the archived log entries in LOCATION, a directory or s3://BUCKET/PREFIX that holds regular
backups. Each line shows an entry's number, its time, and all tables and keys that it wrote.
Pass the number or the time to restore --until to restore the state before that entry.

The keys follow "set", "delete" or "expire". Here "expire" means that the row was given a
TTL, as by the command expire. A row whose TTL has ended is listed under "delete".`,
		Example: "  " + p.Name + " backup log s3://backups/" + p.dirName() + " --since 2026-12-21T14:00:00Z | grep delete",
		Args:    oneLocation,
		RunE: func(cmd *cobra.Command, words []string) error {
			store, err := p.OpenStore(words[0], process.Encryption{})
			if err != nil {
				return failure.New("%v", err)
			}
			screen.KeepPrivateIfNew(p.Out)
			out := bufio.NewWriter(p.Out)
			history := ""
			for e, err := range backup.Entries(cmd.Context(), store, p.Service.Name(), backup.Point(since)) {
				if !withLeases {
					e.Changes = slices.DeleteFunc(e.Changes, func(c backup.Change) bool { return isLeaseTable(p.Service, c.Table) })
				}
				if err == nil && len(e.Changes) == 0 && e.Level == 0 {
					continue
				}
				if err == nil && history != "" && e.History != history {
					err = out.Flush()
					fmt.Fprintf(p.Log, "the following entries belong to cluster %s\n", e.History)
				}
				history = e.History
				if err == nil {
					_, err = fmt.Fprintln(out, describeEntry(p.Service, e))
				}
				if err != nil {
					return failure.New("%v", errors.Join(err, out.Flush()))
				}
			}
			return failure.OfOutput(out.Flush())
		},
	}
	cmd.Flags().Var(&since, "since", "start at this log entry or time")
	cmd.Flags().StringVar(&since.History, "history", "", "id of the cluster whose log is listed (default: all)")
	cmd.Flags().BoolVar(&withLeases, "leases", false, "also list the writes to sessions, locks and their entries")
	return cmd
}

// isLeaseTable reports whether a table of a service belongs to package lease. A user's table may have a name such as
// lease.notes, and even the name of one of these tables if the service lacks that package.
func isLeaseTable(service *quorate.Service, table string) bool {
	locks := extension.LocksOf(service)
	return locks != nil && bridge.Service(locks.Parts).HasTable(table)
}

// describeEntry returns a line with the keys that an entry has written, and whether it raises the level. The line has
// every key, however long it gets, because people search it for a key and trust an empty result.
func describeEntry(service *quorate.Service, e backup.Entry) string {
	var text strings.Builder
	fmt.Fprintf(&text, "%d  %s", e.Index, e.Time.Format(entryTime))
	if e.Level > 0 {
		fmt.Fprintf(&text, "  finish the upgrade to level %d", e.Level)
	}
	var action backup.Action
	for _, change := range e.Changes {
		if change.Action != action {
			action = change.Action
			fmt.Fprintf(&text, "  %s", action)
		}
		key := rowtool.KeyText(bridge.Service(service), change.Table, change.Key)
		fmt.Fprintf(&text, " %s %s", printableJSON(change.Table), printableJSON(key))
	}
	return text.String()
}

// printableJSON escapes the characters in compact JSON that a terminal would not show as text.
func printableJSON(raw string) string {
	var text strings.Builder
	for _, r := range raw {
		if unicode.IsPrint(r) {
			text.WriteRune(r)
			continue
		}
		for _, unit := range utf16.AppendRune(nil, r) {
			fmt.Fprintf(&text, `\u%04x`, unit)
		}
	}
	return text.String()
}
