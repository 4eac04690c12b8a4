package cli

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/cli/internal/remote"
	"github.com/quorate/quorate/cli/internal/screen"
	"github.com/quorate/quorate/cli/internal/settings"
	"github.com/quorate/quorate/internal/rowtool/bulk"
	"github.com/quorate/quorate/internal/text/shellword"
	repair "github.com/quorate/quorate/rows"
)

func (p *program) applyRowsCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "apply [FILE]",
		Short: "Make a file of changes, and write its undo",
		Long: `Make the changes in FILE, or in standard input. Each line is a patch, a put or a delete,
with its condition:

  {"op":"patch","table":"prices","key":7,"row":{"cents":990},"if":{"cents":9900}}
  {"op":"put","table":"prices","key":8,"row":{"cents":100},"if_absent":true}
  {"op":"delete","table":"prices","key":9}

All lines are checked first. A file of up to 1,000 lines and 2 MiB is atomic. In a larger
one each line counts alone; if the command is interrupted, repeat it. The command names
each line that it has not applied, and the exit code is then 6.

The undo of each change is on disk before the change takes effect. To undo a file, apply
its undo, whose conditions protect what has changed again.`,
		Example: "  " + p.Name + " rows apply prices.jsonl --dry-run\n  " + p.Name + " rows apply prices.jsonl --undo undo.jsonl",
	}
	f := p.newBulkFlags(cmd, "show what each line would do, and change nothing",
		"file for the undo (default: undo-DIGEST.jsonl in the current directory, named after the lines and the cluster)")
	partial := cmd.Flags().Bool("partial", false, "apply the lines that can be applied, also of a file that would be atomic")
	noUndo := cmd.Flags().Bool("no-undo", false, "write no undo, and make changes that could not be undone")
	cmd.RunE = func(cmd *cobra.Command, words []string) error {
		options, err := f.options(cmd)
		switch {
		case err != nil:
			return err
		case *noUndo && options.Undo != nil:
			return failure.Usage("--undo and --no-undo exclude each other")
		case !*noUndo && options.Undo == nil:
			options.Undo, options.NumberedUndo = func(digest string) string { return "undo-" + digest + ".jsonl" }, true
		}
		options.Partial = *partial
		file, err := p.openInput(cmd, words)
		if err != nil {
			return err
		}
		defer file.Close()
		summary, err := f.run(cmd, file, options, func(out, log io.Writer, number int64, result *bulk.Result) error {
			return printOutcome(out, log, repair.Outcome(result.Outcome(number)), f.dryRun, f.nodes.Output.Value == screen.JSON)
		})
		if err != nil {
			return err
		}
		return p.reportApplied(f, repair.Applied(summary.Apply()))
	}
	return cmd
}

// printOutcome prints a line of a dry run, or a line that was not applied.
func printOutcome(out, log io.Writer, o repair.Outcome, dryRun, asJSON bool) (err error) {
	switch {
	case !dryRun && o.Reason == "":
	case asJSON:
		err = json.NewEncoder(out).Encode(o)
	case o.Unchanged && o.Reason != "":
		fmt.Fprintf(log, "line %d changes nothing, and %s\n", o.Line, screen.Escape(o.Reason))
	case !dryRun:
		fmt.Fprintf(log, "line %d is not applied: %s\n", o.Line, screen.Escape(o.Reason))
	case o.Reason != "":
		_, err = fmt.Fprintf(out, "line %d: would not be applied: %s\n", o.Line, screen.Escape(o.Reason))
	case o.Unchanged:
		_, err = fmt.Fprintf(out, "line %d: %s is so already\n", o.Line, screen.Escape(o.Row))
	default:
		change := cmp.Or(string(o.Before), "no row") + " -> " + cmp.Or(string(o.After), "no row")
		_, err = fmt.Fprintf(out, "line %d: %s: %s\n", o.Line, screen.Escape(o.Row), screen.Escape(change))
	}
	return err
}

// reportApplied prints the counts of a file of changes, and returns a failure unless all lines have their effect.
func (p *program) reportApplied(f *bulkFlags, a repair.Applied) (err error) {
	switch {
	case f.nodes.Output.Value == screen.JSON:
		err = json.NewEncoder(p.Out).Encode(a)
	case f.dryRun:
		_, err = fmt.Fprintf(p.Out, "dry run: %d would be applied, %d unchanged, %d not applied\n", a.Applied, a.Unchanged, a.NotApplied)
	default:
		_, err = fmt.Fprintf(p.Out, "%d applied, %d unchanged, %d not applied\n", a.Applied, a.Unchanged, a.NotApplied)
	}
	switch {
	case err != nil:
		return failure.OfOutput(err)
	case a.NotApplied > 0:
		return conflict("some lines cannot be applied: correct them and repeat the command; --partial applies the other lines of an atomic file")
	case a.Applied+a.Unchanged == 0:
		return failure.New("nothing was applied: the input has no lines")
	}
	return nil
}

// conflict returns a failure with the exit code for a state that is not as expected.
func conflict(format string, args ...any) error {
	f := failure.New(format, args...)
	f.Code, f.Exit = quorate.CodeConflict, failure.ExitConflict
	return f
}

// bulkFlags are the flags that rows apply and rows restore share.
type bulkFlags struct {
	program *program
	nodes   *remote.Flags
	dryRun  bool
	undo    string
}

func (p *program) newBulkFlags(cmd *cobra.Command, dryRunHelp, undoHelp string) *bulkFlags {
	f := &bulkFlags{program: p, nodes: p.NewClientFlags()}
	cmd.Flags().BoolVar(&f.dryRun, "dry-run", false, dryRunHelp)
	settings.PathVar(cmd.Flags(), &f.undo, "undo", undoHelp)
	f.nodes.AddTo(cmd)
	f.nodes.HTTPFlag(cmd)
	f.nodes.IDFlag(cmd)
	return f
}

func (f *bulkFlags) options(cmd *cobra.Command) (bulk.Options, error) {
	options := bulk.Options{ID: f.nodes.ID, DryRun: f.dryRun}
	if !cmd.Flags().Changed("undo") {
		return options, f.nodes.Check()
	}
	if f.undo == "" || f.undo == settings.Stdio {
		return options, failure.Usage("--undo needs the name of a file")
	}
	options.Undo = func(string) string { return f.undo }
	return options, f.nodes.Check()
}

// openInput opens the file that a command names, or standard input.
func (p *program) openInput(cmd *cobra.Command, words []string) (io.ReadCloser, error) {
	if len(words) == 0 {
		words = []string{settings.Stdio}
	}
	if err := settings.OneFile(cmd, words); err != nil {
		return nil, err
	}
	file, err := p.OpenFile(cmd.Context(), words[0])
	if err != nil {
		return nil, failure.From(err)
	}
	return file, nil
}

// run runs an input against the cluster, with a progress bar. report may write whole lines to out and log.
func (f *bulkFlags) run(cmd *cobra.Command, input io.Reader, options bulk.Options, report func(out, log io.Writer, number int64, result *bulk.Result) error) (bulk.Summary, error) {
	p := f.program
	meter := p.ShowProgress(cmd)
	var out, log bytes.Buffer // of one transaction
	var errOutput error
	options.Report = func(number int64, result *bulk.Result) error {
		return cmp.Or(errOutput, report(&out, &log, number, result))
	}
	options.Progress = func(done, total int64) {
		if out.Len()+log.Len() > 0 {
			meter.Aside(func() {
				_, _ = log.WriteTo(p.Log)
				if _, err := out.WriteTo(p.Out); err != nil {
					errOutput = failure.OfOutput(err)
				}
			})
		}
		meter.SetKeys("applying", done, total)
	}
	if f.dryRun {
		screen.KeepPrivateIfNew(p.Out)
	}
	summary, err := bulk.Run(cmd.Context(), f.nodes.BatchSender(), meter.Reader("checking", input), options)
	meter.Stop()
	if summary.Undo != "" {
		fmt.Fprintf(p.Log, "to undo this, unless these rows change again:\n  %s %s\n", p.typedRowsCommand(cmd, f.nodes, "apply"), typedPath(summary.Undo))
	}
	if errOutput != nil {
		return summary, errOutput
	}
	coded, isCoded := errors.AsType[*quorate.Error](err)
	if !isCoded {
		return summary, failureOrNil(err)
	}
	failed := failure.OfCall(coded, true)
	if failed.MayHaveBeenApplied() {
		failed.Message += "; repeat the command to finish it"
	}
	return summary, failed
}

func failureOrNil(err error) error {
	if err == nil {
		return nil
	}
	return failure.From(err)
}

// typedPath returns a path as a word of a suggested command.
func typedPath(path string) string {
	if strings.HasPrefix(path, "-") {
		path = "./" + path
	}
	return shellword.Or(path, "FILE")
}
