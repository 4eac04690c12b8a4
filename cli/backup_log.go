package cli

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/internal/entry"
	"github.com/quorate/quorate/internal/index"
	"github.com/quorate/quorate/internal/storage"
)

// entryTime is the form in which the time of a log entry is printed. It is rounded down, so that --until
// that time excludes the entry.
const entryTime = "2006-01-02T15:04:05.000000Z"

func (p *program) backupLogCommand() *cobra.Command {
	var since moment
	cmd := &cobra.Command{
		Use:   "log PLACE",
		Short: "List what was written, to find a moment for restore --until",
		Long: `List the log entries beside the regular backups in PLACE, a directory or s3://BUCKET/PREFIX:
number, time, and which keys of which tables were written. restore --until with the number
or the time of an entry restores the state before it.`,
		Example: "  " + p.name + " backup log s3://backups/" + p.dirName() + " --since 2026-12-21T14:00:00Z | grep delete",
		Args: func(cmd *cobra.Command, words []string) error {
			if len(words) == 0 {
				return missing(cmd, "PLACE")
			}
			return oneFile(cmd, words)
		},
		RunE: func(cmd *cobra.Command, words []string) error {
			store, err := openStore(words[0])
			if err != nil {
				return failed("%v", err)
			}
			out := bufio.NewWriter(p.out)
			if err := listWrites(cmd.Context(), store, p.service.Name(), since, out); err != nil {
				return failed("%v", errors.Join(err, out.Flush()))
			}
			return printed(out.Flush())
		},
	}
	cmd.Flags().Var(&since, "since", "first log entry or time")
	return cmd
}

// listWrites prints the archived log entries of a service since a moment.
func listWrites(ctx context.Context, store backupStore, service string, since moment, out io.Writer) error {
	names, err := store.list(ctx)
	if err != nil {
		return err
	}
	from, made := since.index, time.Time{}
	for _, backup := range scheduled(service, names) {
		if backup.made.Add(time.Minute).Before(since.time) && backup.made.After(made) { // clocks differ by a little
			from, made = backup.index, backup.made
		}
	}
	var last, revision uint64 // of the cluster
	cluster := ""
	for _, segment := range segments(service, names) {
		if segment.cluster != cluster {
			cluster, last, revision = segment.cluster, 0, 0
		}
		if segment.last < from || segment.last <= last {
			continue
		}
		err := readSegment(ctx, store, segment, func(e entry.Archived) (more bool, err error) {
			if e.Index <= last {
				return true, nil
			}
			var written time.Time
			if written, revision, err = effect(e, revision); err != nil {
				return false, err
			}
			last = e.Index
			if written.IsZero() || since != (moment{}) && !since.reachedBy(e.Index, written) {
				return true, nil
			}
			return true, printEntry(out, e, written)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// keysShown is how many keys of a log entry are printed.
const keysShown = 8

// printEntry prints which keys an entry has written, if any, and whether it raises the level.
func printEntry(w io.Writer, e entry.Archived, written time.Time) error {
	h, writes, err := entry.Read(e.Data)
	if err != nil {
		return err
	}
	var text strings.Builder
	if h.Level > 0 {
		fmt.Fprintf(&text, "  finish the upgrade to level %d", h.Level)
	}
	shown, verb := 0, ""
	decoder := entry.NewWriteDecoder(writes, nil)
	for one, ok := decoder.Next(); ok; one, ok = decoder.Next() {
		does := ""
		switch space := storage.Space(one.Key[0]); {
		case bytes.HasPrefix(one.Key[1:], []byte(index.Prefix)):
			continue // they would crowd out the rows
		case space == storage.Data && one.Deleted:
			does = "delete"
		case space == storage.Data:
			does = "set"
		case space == storage.Expiry && !one.Deleted:
			does = "expire"
		default:
			continue
		}
		if shown++; shown > keysShown {
			continue
		}
		if does != verb {
			verb = does
			text.WriteString("  " + verb)
		}
		table, key, _ := bytes.Cut(one.Key[1:], []byte{0})
		fmt.Fprintf(&text, " %s %q", table, key)
	}
	if err := decoder.Err(); err != nil || text.Len() == 0 {
		return err
	}
	if shown > keysShown {
		fmt.Fprintf(&text, " and %d more", shown-keysShown)
	}
	_, err = fmt.Fprintf(w, "%d  %s%s\n", e.Index, written.Format(entryTime), &text)
	return err
}
