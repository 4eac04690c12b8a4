package cli

import (
	"bytes"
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
	"github.com/quorate/quorate/cli/internal/process"
	"github.com/quorate/quorate/cli/internal/screen"
	"github.com/quorate/quorate/cli/internal/settings"
	"github.com/quorate/quorate/internal/text/textfile"
	repair "github.com/quorate/quorate/rows"
	"github.com/quorate/quorate/values"
)

func (p *program) rowsCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "rows",
		Short: "List, correct or restore the rows of any table",
		Long: `List, correct or restore the rows of any table, also a row that blocks a migration
or an index. These commands need +@admin and the HTTP port of a member. Each change
is added to the audit trail.

KEY and ROW are JSON, as status and backup rows print them. A KEY that is not JSON is
taken as a string.`,
		GroupID: process.GroupClient,
		Args:    settings.NoWords,
		RunE:    func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	get := p.rowCommand(nil, &cobra.Command{
		Use:     "get TABLE KEY",
		Short:   "Print a row as a line of JSON",
		Example: "  " + p.Name + " rows get accounts ann",
	})
	cmd.AddCommand(p.listRowsCommand(), get, p.patchRowCommand(), p.putRowCommand(), p.deleteRowCommand(), p.restoreRowsCommand())
	return cmd
}

func (p *program) putRowCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "put TABLE KEY ROW",
		Short: "Create or replace a row, and print the previous row",
		Long: `Create or replace a row, and print the previous row. ROW is the field "row" of
rows get; use - for standard input. A ROW that omits a field is refused: rows patch
changes some fields, and keeps what others write meanwhile.`,
		Example: "  " + screen.TypedExample(p.Name+" rows put", "accounts", "ann", `{"owner":"Ann","balance":300}`),
	}
	change, flags := new(repair.Change), cmd.Flags()
	flags.IntVar(&change.Version, "version", 0, "version of the table whose type ROW has (default: as rows get shows it, or else the newest)")
	expiresFlag(flags, change)
	flags.BoolVar(&change.Overwrite, "overwrite", false, "set omitted fields to zero, and replace a row that cannot be printed whole")
	conditionFlags(flags, &change.Condition)
	flags.BoolVar(&change.IfAbsent, "if-absent", false, "only if the row does not exist")
	return p.rowCommand(change, cmd)
}

func (p *program) deleteRowCommand() *cobra.Command {
	cmd, change := &cobra.Command{Use: "delete TABLE KEY", Short: "Delete a row, and print it"}, new(repair.Change)
	conditionFlags(cmd.Flags(), &change.Condition)
	return p.rowCommand(change, cmd)
}

func expiresFlag(flags *pflag.FlagSet, change *repair.Change) {
	flags.StringVar(&change.Expires, "expires", "", "time at which the row expires, or never (default: unchanged)")
}

// rowCommand completes a command on one row. change is nil if the command only reads.
func (p *program) rowCommand(change *repair.Change, cmd *cobra.Command) *cobra.Command {
	nodes, names := p.NewClientFlags(), strings.Fields(cmd.Use)[1:]
	nodes.AddTo(cmd)
	nodes.HTTPFlag(cmd)
	if cmd.Name() != "get" {
		nodes.IDFlag(cmd)
	}
	cmd.RunE = func(cmd *cobra.Command, words []string) error {
		if len(words) < len(names) {
			return settings.Missing(cmd, names[len(words)])
		}
		if len(words) > len(names) {
			return settings.Unexpected(cmd, words[len(names)])
		}
		body, err := p.rowRequest(words, names, change)
		if err != nil {
			return err
		}
		answer, err := nodes.PostRows(cmd.Context(), cmd.Name(), func() (io.Reader, int64) { return bytes.NewReader(body), int64(len(body)) })
		if err != nil {
			return err
		}
		var changed repair.Patched // put and delete have only its field Previous
		if nodes.Output.Value != screen.JSON && json.Unmarshal(answer, &changed) == nil && changed.Previous != nil {
			answer = changed.Previous
		}
		if string(answer) == "null" {
			return nil
		}
		if changed.Previous != nil && nodes.Output.Value == screen.Table {
			fmt.Fprintln(p.Log, "done; the previous row was:")
		}
		screen.KeepPrivateIfNew(p.Out)
		if err := printJSON(p.Out, answer); err != nil {
			return failure.OfOutput(err)
		}
		if changed.Current != nil && nodes.Output.Value == screen.Table {
			fmt.Fprintln(p.Log, p.undoAdvice(cmd, nodes, changed))
		}
		return nil
	}
	return cmd
}

// rowRequest returns the body of the request for TABLE KEY [ROW]. names has the names of the words.
func (p *program) rowRequest(words, names []string, change *repair.Change) ([]byte, error) {
	key, err := keyJSON(words[1])
	if err != nil {
		return nil, err
	}
	head, err := json.Marshal(struct {
		repair.Key
		*repair.Change
	}{repair.Key{Table: words[0], Key: key}, change})
	if len(words) == 2 || err != nil {
		return head, err
	}
	row := []byte(words[2])
	if words[2] == settings.Stdio {
		if row, err = readLimited(p.In, "standard input", jsonInputBytesMax); err != nil {
			return nil, err
		}
		if row, err = textfile.Decode(row); err != nil {
			return nil, failure.Usage("%v", err)
		}
	}
	// The row may be large, so it is copied only once.
	body := bytes.NewBuffer(make([]byte, 0, len(head)+len(`,"row":`)+len(row)))
	body.Write(head[:len(head)-1])
	body.WriteString(`,"row":`)
	if err := json.Compact(body, row); err != nil {
		return nil, failure.Usage("%s is not JSON: %v", names[2], err)
	}
	return append(body.Bytes(), '}'), nil
}

// keyJSON returns the JSON of a typed key.
func keyJSON(word string) (json.RawMessage, error) {
	switch {
	case word == "":
		return nil, failure.Usage(`the key is empty; the empty string is "" in JSON`)
	case json.Valid([]byte(word)) && word == strings.TrimSpace(word):
		return json.RawMessage(word), nil
	}
	return screen.JSONOf(values.Bytes(word)), nil
}

func (p *program) restoreRowsCommand() *cobra.Command {
	nodes := p.NewClientFlags()
	cmd := &cobra.Command{
		Use:   "restore [FILE]",
		Short: "Put lines of backup rows back into the running cluster",
		Long: `Put lines of backup rows or rows get back into the running cluster. Without FILE, or
with -, it reads standard input. Select rows with --table and --key, which also find
the elements of a large collection.

A row that exists with other content is kept, and the exit code is 6, unless you pass
--overwrite. Expired rows, users, locks and sessions are not restored. Once a member
has begun, --timeout does not end the command.`,
		Example: "  " + p.Name + " backup rows monday.qbk | " + p.Name + " rows restore --table kv --key user:7",
	}
	cmd.Flags().String("table", "", "only rows of this table; the keys of database 0 are in kv, and of database 3 in kv.3")
	cmd.Flags().String("key", "", "only the row with this key in --table")
	overwrite := cmd.Flags().Bool("overwrite", false, "replace rows that exist, although they may be newer")
	nodes.AddTo(cmd)
	nodes.HTTPFlag(cmd)
	nodes.IDFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, words []string) error {
		if len(words) == 0 {
			words = []string{settings.Stdio}
		}
		if err := settings.OneFile(cmd, words); err != nil {
			return err
		}
		lines, err := newSpool()
		if err != nil {
			return err
		}
		defer lines.close()
		err = p.selectLines(cmd.Context(), lines, words[0], cmd.Flag("table"), cmd.Flag("key"))
		if e, ok := errors.AsType[*quorate.Error](err); ok {
			return failure.OfCall(e, true)
		}
		if err != nil {
			return failure.From(err)
		}
		answer, err := nodes.PostRows(cmd.Context(), fmt.Sprint("restore?overwrite=", *overwrite), lines.open)
		if err != nil {
			return err
		}
		return p.reportRestoredRows(nodes.Output.Value, answer)
	}
	return cmd
}

// selectLines copies the lines that the flags select. An empty flag, as from an unset variable, never selects everything.
func (p *program) selectLines(ctx context.Context, to io.Writer, name string, table, key *pflag.Flag) (err error) {
	only := repair.Key{Table: table.Value.String()}
	if only.Table == "" && (table.Changed || key.Changed) {
		return failure.Usage("--table is empty or missing")
	}
	if key.Changed {
		if only.Key, err = keyJSON(key.Value.String()); err != nil {
			return err
		}
	}
	file, err := p.OpenFile(ctx, name)
	if err != nil {
		return err
	}
	defer file.Close()
	if table.Changed {
		return repair.Select(p.Service, only, file, to)
	}
	_, err = io.Copy(to, file)
	return err
}

// reportRestoredRows prints the report of a restore, and returns a failure if a row was kept or none is in place.
func (p *program) reportRestoredRows(output string, answer []byte) error {
	var r repair.Report
	err := json.Unmarshal(answer, &r)
	if err != nil || output == screen.JSON {
		err = printJSON(p.Out, answer)
	} else {
		_, err = fmt.Fprintf(p.Out, "%d restored, %d unchanged, %d in conflict, %d expired, %d skipped\n", r.Restored, r.Unchanged, r.Conflicts, r.Expired, r.Skipped)
		if r.Invalid > 0 {
			fmt.Fprintf(p.Log, "warning: restored rows that a write would refuse: %d, such as %s\n", r.Invalid, screen.Escape(strings.Join(r.Warnings, "; ")))
		}
	}
	switch {
	case err != nil:
		return failure.OfOutput(err)
	case r.Conflicts > 0:
		f := failure.New("rows that exist with other content were kept, such as %s: compare with rows get, and replace them with --overwrite", strings.Join(r.Conflicting, ", "))
		f.Code, f.Exit = quorate.CodeConflict, failure.ExitConflict
		return f
	case r.Restored+r.Unchanged > 0:
		return nil
	case r.Expired > 0:
		return failure.New(`nothing was restored: to restore an expired row, change or remove "expires" in its line`)
	}
	return failure.New("nothing was restored: the input has no rows, or only rows of internal or dropped tables")
}
