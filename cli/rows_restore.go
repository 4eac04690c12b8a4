package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/cli/internal/screen"
	"github.com/quorate/quorate/internal/rowtool/bulk"
	repair "github.com/quorate/quorate/rows"
)

func (p *program) restoreRowsCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "restore [FILE]",
		Short: "Put lines of backup rows back into the running cluster",
		Long: `Put lines of backup rows or rows get back into the running cluster. Without FILE, or
with -, it reads standard input. Select rows with --table and --key, which also find
the elements of a large collection.

Look first: --dry-run prints each missing and each differing row as a change. Remove
those that must not come back, and pass the others to rows apply.

A row that exists with other content is kept unless you pass --overwrite. The command
names each row that it cannot restore, continues, and ends with exit code 6, as it
does after storing duplicates in a unique index. Expired rows, users, locks and sessions
are not restored. --timeout is for each transaction.`,
		Example: "  " + p.Name + " backup rows monday.qbk | " + p.Name + " rows restore --table kv --key user:7",
	}
	cmd.Flags().String("table", "", "only rows of this table; the keys of database 0 are in kv, and of database 3 in kv.3")
	cmd.Flags().String("key", "", "only the row with this key in --table")
	overwrite := cmd.Flags().Bool("overwrite", false, "replace rows that exist, although they may be newer")
	f := p.newBulkFlags(cmd, "print each missing and each differing row as a line for rows apply, and store nothing", "file for an undo, as of rows apply")
	cmd.RunE = func(cmd *cobra.Command, words []string) error {
		options, err := f.options(cmd)
		if err != nil {
			return err
		}
		only, err := selection(cmd.Flag("table"), cmd.Flag("key"))
		if err != nil {
			return err
		}
		file, err := p.openInput(cmd, words)
		if err != nil {
			return err
		}
		defer file.Close()
		var input io.Reader = file
		if only.Table != "" {
			var selected bulk.Spool
			defer selected.Close()
			if err := repair.Select(p.Service, only, file, &selected); err != nil {
				return inputFailure(err)
			}
			input, options.Unit = io.NewSectionReader(&selected, 0, selected.Size()), "selected line"
		}
		options.Restore, options.Overwrite = true, *overwrite
		report, err := f.restore(cmd, input, options)
		if err != nil {
			return err
		}
		return p.reportRestoredRows(f, report)
	}
	return cmd
}

// selection returns the rows that the flags select. An empty flag, as from an unset variable, never selects everything.
func selection(table, key *pflag.Flag) (only repair.Key, err error) {
	if only.Table = table.Value.String(); only.Table == "" && (table.Changed || key.Changed) {
		return only, failure.Usage("--table is empty or missing")
	}
	if key.Changed {
		only.Key, err = keyJSON(key.Value.String())
	}
	return only, err
}

func inputFailure(err error) error {
	if coded, ok := errors.AsType[*quorate.Error](err); ok {
		return failure.OfCall(coded, true)
	}
	return failure.From(err)
}

func (f *bulkFlags) restore(cmd *cobra.Command, input io.Reader, options bulk.Options) (repair.Report, error) {
	// Mixed(v0.7.0): a node of that release takes no batches.
	if _, err := f.nodes.BatchSender()(cmd.Context(), "", new(bulk.Request)); quorate.CodeOf(err) == quorate.CodeUnknownOperation && !f.dryRun && options.Undo == nil {
		return f.restoreAtOnce(cmd.Context(), input, options.Overwrite)
	} else if err != nil {
		return repair.Report{}, inputFailure(err)
	}
	summary, err := f.run(cmd, input, options, func(out, log io.Writer, _ int64, result *bulk.Result) error {
		switch {
		case f.dryRun && len(result.Data) > 0:
			fmt.Fprintf(out, "%s\n", result.Data)
		case result.Verdict == bulk.Conflict, result.Verdict == bulk.Taken:
			fmt.Fprintf(log, "not restored: %s\n", screen.Escape(cmp.Or(result.Reason, result.Name+" exists with other content")))
		}
		return nil
	})
	return repair.Report(summary.Restore()), err
}

// restoreAtOnce sends all lines in one request.
//
// Mixed(v0.7.0): that release has no other way.
func (f *bulkFlags) restoreAtOnce(ctx context.Context, input io.Reader, overwrite bool) (report repair.Report, err error) {
	var lines bulk.Spool
	defer lines.Close()
	if _, err := io.Copy(&lines, input); err != nil {
		return report, failure.From(err)
	}
	open := func() (io.Reader, int64) { return io.NewSectionReader(&lines, 0, lines.Size()), lines.Size() }
	answer, err := f.nodes.PostRows(ctx, fmt.Sprint("restore?overwrite=", overwrite), open)
	if err != nil {
		return report, err
	}
	err = json.Unmarshal(answer, &report)
	return report, failureOrNil(err)
}

// reportRestoredRows prints the report of a restore, and returns a failure if a row was kept, is a duplicate, or none is in place.
func (p *program) reportRestoredRows(f *bulkFlags, r repair.Report) (err error) {
	counts := fmt.Sprintf("%d unchanged, %d in conflict, %d expired, %d skipped", r.Unchanged, r.Conflicts, r.Expired, r.Skipped)
	switch {
	case f.dryRun: // the output has the changes
		fmt.Fprintf(p.Log, "dry run: %d would be restored, %s\n", r.Restored, counts)
	case f.nodes.Output.Value == screen.JSON:
		answer, _ := json.Marshal(r) // it has only numbers and strings
		err = printJSON(p.Out, answer)
	default:
		_, err = fmt.Fprintf(p.Out, "%d restored, %s\n", r.Restored, counts)
	}
	warnings := screen.Escape(strings.Join(r.Warnings, "; "))
	switch {
	case f.nodes.Output.Value == screen.JSON && !f.dryRun: // the report has the warnings
	case r.Invalid > 0:
		fmt.Fprintf(p.Log, "warning: restored rows that a write would refuse: %d, such as %s\n", r.Invalid, warnings)
	case warnings != "":
		fmt.Fprintf(p.Log, "warning: %s\n", warnings)
	}
	switch {
	case err != nil, f.dryRun:
		return failure.OfOutput(err)
	case r.Conflicts > 0:
		return conflict("some rows were not restored, such as %s: compare with --dry-run, and replace rows with --overwrite", strings.Join(r.Conflicting, ", "))
	case r.Duplicates > 0:
		return conflict("%d restored rows share a key of a unique index, whose lookups now fail: change or delete all but one row of each key", r.Duplicates)
	case r.Restored+r.Unchanged > 0:
		return nil
	case r.Expired > 0:
		return failure.New(`nothing was restored: to restore an expired row, change or remove "expires" in its line`)
	}
	return failure.New("nothing was restored: the input has no rows, or only rows of internal or dropped tables")
}
