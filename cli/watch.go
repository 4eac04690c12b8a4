package cli

import (
	"bufio"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/cli/internal/process"
	"github.com/quorate/quorate/cli/internal/remote"
	"github.com/quorate/quorate/cli/internal/screen"
	"github.com/quorate/quorate/cli/internal/settings"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/core/watchstep"
	"github.com/quorate/quorate/internal/text/notation"
)

// watchCommand returns the command for the tables that the service publishes, of which there is at least one.
func (p *program) watchCommand() *cobra.Command {
	nodes := p.NewClientFlags()
	watches := bridge.Watches(p.Service)
	var tables []string
	for i := range watches {
		tables = append(tables, bridge.Operation(&watches[i]).Info().WatchedTable)
	}
	var watch watchstep.JSONWatch
	cmd := &cobra.Command{
		Use:     "watch [TABLE]",
		GroupID: process.GroupClient,
		Short:   "Print the rows of a table, then their changes",
		Long: `Print a consistent snapshot of the rows, then each change, until interrupted.

Each line has a revision, "put", "delete" or "expire", the key and the row. Pass the
revision to --after to resume. Within a group of transactions, only the last line has
a revision, and the others show "-". "reset" means that the changes are no longer in
the log, so all rows follow. With -o json, lines have the same format as over HTTP.

The watch resumes on another node if its node fails or cannot serve.

Tables: ` + strings.Join(tables, ", "),
		Example:   "  " + p.Name + " watch --prefix config:\n  " + p.Name + " watch --follow=false -o json",
		Args:      cobra.MaximumNArgs(1),
		ValidArgs: tables,
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case len(args) > 0:
			case len(tables) == 1:
				args = tables
			case p.hasKV:
				args = []string{acl.KeyTable}
			}
			if len(args) == 0 || !slices.Contains(tables, args[0]) {
				return failure.Usage("name one of the tables that can be watched: %s", strings.Join(tables, ", "))
			}
			op, ok := bridge.OperationIn(p.Service, watches[slices.Index(tables, args[0])].Name(), nodes.Database)
			if !ok {
				return failure.Usage("--db is only for the table %s", acl.KeyTable)
			}
			return p.printWatch(cmd, nodes, bridge.Operation(op).Watched(), watch)
		},
	}
	flags := cmd.Flags()
	flags.Var((*afterValue)(&watch.After), "after", "print the changes after this `revision`, or after now (default: print all rows first)")
	flags.StringVar(&watch.Prefix, "prefix", "", "watch only keys with this prefix")
	flags.BoolVar(&watch.Follow, "follow", true, "wait for changes; if false, exit once caught up")
	nodes.AddTo(cmd)
	nodes.DatabaseFlag(cmd, "database of the keys, from 0 to 15")
	nodes.Output = settings.OneOf(screen.Table, screen.Table, screen.JSON)
	flags.Lookup("output").Usage = "output format"
	flags.Lookup("timeout").Usage = "time limit for the initial connection to the cluster"
	return cmd
}

// afterValue is the flag --after: a revision, or the word now.
type afterValue uint64

// String implements pflag.Value.
func (a *afterValue) String() string { return fmt.Sprint(uint64(*a)) }

// Type implements pflag.Value.
func (*afterValue) Type() string { return "uint64" }

// Set implements pflag.Value.
func (a *afterValue) Set(text string) error {
	if revision, err := notation.Uint(text); err == nil {
		text = strconv.FormatUint(revision, 10)
	}
	after, err := watchstep.ParseAfter(strings.ToLower(strings.TrimSpace(text)))
	if err != nil {
		return errors.New("must be a revision or now")
	}
	*a = afterValue(after)
	return nil
}

// ParsesItself keeps package notation from reading the text first.
func (*afterValue) ParsesItself() {}

// printWatch prints changes until the user interrupts it. It tries for the whole timeout to begin, and from then
// on outlasts any outage.
func (p *program) printWatch(cmd *cobra.Command, nodes *remote.Flags, table *core.Table, watch watchstep.JSONWatch) error {
	s, err := nodes.Open(cmd.Context())
	if err != nil {
		return err
	}
	defer s.Close()
	late := time.AfterFunc(nodes.Timeout, s.Cancel)
	defer late.Stop()
	screen.KeepPrivateIfNew(p.Out)
	out := bufio.NewWriter(p.Out)
	lastErr := error(quorate.Errorf(quorate.CodeUnavailable, "timed out waiting for a node to serve the watch"))
	for begun := false; ; {
		var written error
		err := table.WatchJSON(s.Context, bridge.Executor(s.Client), watch, func(changes watchstep.JSONChanges) bool {
			late.Stop()
			printChanges(out, nodes.Output.Value, &changes, begun || watch.After > 0)
			begun, watch.After, written = true, changes.Revision, out.Flush()
			return written == nil
		})
		_, failedStep := errors.AsType[*quorate.Error](err)
		switch {
		case written != nil:
			return failure.OfOutput(written)
		case err == nil, watch.Follow && s.Interrupt.Err() != nil:
			return nil
		case !failedStep:
			return s.Outcome(false, lastErr)
		case !failure.IsTemporary(quorate.CodeOf(err)), begun && !watch.Follow:
			return s.Outcome(false, err)
		case begun:
			fmt.Fprintf(p.Log, "%s; trying again\n", screen.Escape(err.Error()))
		default:
			lastErr = err
		}
	}
}

// printChanges prints one line of JSON, or one for each row. Its errors are those of the next Flush.
func printChanges(out *bufio.Writer, output string, changes *watchstep.JSONChanges, resumed bool) {
	if output == screen.JSON {
		_, _ = out.Write(append(changes.AppendJSON(nil), '\n'))
		return
	}
	if changes.Reset && resumed {
		fmt.Fprintln(out, "-\treset")
	}
	for i, row := range changes.Rows {
		revision := "-"
		if i == len(changes.Rows)-1 && changes.Revision != 0 {
			revision = fmt.Sprint(changes.Revision)
		}
		switch {
		case row.Expired:
			fmt.Fprintf(out, "%s\texpire\t%s\n", revision, row.Key)
		case row.Deleted:
			fmt.Fprintf(out, "%s\tdelete\t%s\n", revision, row.Key)
		default:
			fmt.Fprintf(out, "%s\tput\t%s\t%s\n", revision, row.Key, row.Value)
		}
	}
}
