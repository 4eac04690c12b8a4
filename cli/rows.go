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
		GroupID: groupClient,
		Args:    noWords,
		RunE:    func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	get := p.rowCommand(nil, &cobra.Command{
		Use:     "get TABLE KEY",
		Short:   "Print a row as a line of JSON",
		Example: "  " + p.name + " rows get accounts ann",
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
		Example: "  " + typedExample(p.name+" rows put", "accounts", "ann", `{"owner":"Ann","balance":300}`),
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
	nodes, names := p.newClientFlags(), strings.Fields(cmd.Use)[1:]
	nodes.addTo(cmd)
	nodes.httpFlag(cmd)
	if cmd.Name() != "get" {
		nodes.idFlag(cmd)
	}
	cmd.RunE = func(cmd *cobra.Command, words []string) error {
		if len(words) < len(names) {
			return missing(cmd, names[len(words)])
		}
		if len(words) > len(names) {
			return unexpected(cmd, words[len(names)])
		}
		body, err := p.rowRequest(words, names, change)
		if err != nil {
			return err
		}
		answer, err := nodes.postRows(cmd.Context(), cmd.Name(), func() (io.Reader, int64) { return bytes.NewReader(body), int64(len(body)) })
		if err != nil {
			return err
		}
		var changed repair.Patched // put and delete have only its field Previous
		if nodes.output.value != outputJSON && json.Unmarshal(answer, &changed) == nil && changed.Previous != nil {
			answer = changed.Previous
		}
		if string(answer) == "null" {
			return nil
		}
		if changed.Previous != nil && nodes.output.value == outputTable {
			fmt.Fprintln(p.log, "done; the previous row was:")
		}
		keepPrivateIfNew(p.out)
		if err := printJSON(p.out, answer); err != nil {
			return printed(err)
		}
		if changed.Current != nil && nodes.output.value == outputTable {
			fmt.Fprintln(p.log, p.undoAdvice(cmd, nodes, changed))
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
	if words[2] == stdio {
		if row, err = readLimited(p.in, "standard input", jsonInputBytesMax); err != nil {
			return nil, err
		}
		if row, err = textfile.Decode(row); err != nil {
			return nil, usage("%v", err)
		}
	}
	// The row may be large, so it is copied only once.
	body := bytes.NewBuffer(make([]byte, 0, len(head)+len(`,"row":`)+len(row)))
	body.Write(head[:len(head)-1])
	body.WriteString(`,"row":`)
	if err := json.Compact(body, row); err != nil {
		return nil, usage("%s is not JSON: %v", names[2], err)
	}
	return append(body.Bytes(), '}'), nil
}

// keyJSON returns the JSON of a typed key.
func keyJSON(word string) (json.RawMessage, error) {
	switch {
	case word == "":
		return nil, usage(`the key is empty; the empty string is "" in JSON`)
	case json.Valid([]byte(word)) && word == strings.TrimSpace(word):
		return json.RawMessage(word), nil
	}
	return jsonOf(values.Bytes(word)), nil
}

func (p *program) restoreRowsCommand() *cobra.Command {
	nodes := p.newClientFlags()
	cmd := &cobra.Command{
		Use:   "restore [FILE]",
		Short: "Put lines of backup rows back into the running cluster",
		Long: `Put lines of backup rows or rows get back into the running cluster. Without FILE, or
with -, it reads standard input. Select rows with --table and --key, which also find
the elements of a large collection.

A row that exists with other content is kept, and the exit code is 6, unless you pass
--overwrite. Expired rows, users, locks and sessions are not restored. Once a member
has begun, --timeout does not end the command.`,
		Example: "  " + p.name + " backup rows monday.qbk | " + p.name + " rows restore --table kv --key user:7",
	}
	cmd.Flags().String("table", "", "only rows of this table; the keys of database 0 are in kv, and of database 3 in kv.3")
	cmd.Flags().String("key", "", "only the row with this key in --table")
	overwrite := cmd.Flags().Bool("overwrite", false, "replace rows that exist, although they may be newer")
	nodes.addTo(cmd)
	nodes.httpFlag(cmd)
	nodes.idFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, words []string) error {
		if len(words) == 0 {
			words = []string{stdio}
		}
		if err := oneFile(cmd, words); err != nil {
			return err
		}
		lines, err := newSpool()
		if err != nil {
			return err
		}
		defer lines.close()
		err = p.selectLines(cmd.Context(), lines, words[0], cmd.Flag("table"), cmd.Flag("key"))
		if e, ok := errors.AsType[*quorate.Error](err); ok {
			return callFailure(e, true)
		}
		if err != nil {
			return asFailure(err)
		}
		answer, err := nodes.postRows(cmd.Context(), fmt.Sprint("restore?overwrite=", *overwrite), lines.open)
		if err != nil {
			return err
		}
		return p.reportRestoredRows(nodes.output.value, answer)
	}
	return cmd
}

// selectLines copies the lines that the flags select. An empty flag, as from an unset variable, never selects everything.
func (p *program) selectLines(ctx context.Context, to io.Writer, name string, table, key *pflag.Flag) (err error) {
	only := repair.Key{Table: table.Value.String()}
	if only.Table == "" && (table.Changed || key.Changed) {
		return usage("--table is empty or missing")
	}
	if key.Changed {
		if only.Key, err = keyJSON(key.Value.String()); err != nil {
			return err
		}
	}
	file, err := p.openFile(ctx, name)
	if err != nil {
		return err
	}
	defer file.Close()
	if table.Changed {
		return repair.Select(p.service, only, file, to)
	}
	_, err = io.Copy(to, file)
	return err
}

// reportRestoredRows prints the report of a restore, and returns a failure if a row was kept or none is in place.
func (p *program) reportRestoredRows(output string, answer []byte) error {
	var r repair.Report
	err := json.Unmarshal(answer, &r)
	if err != nil || output == outputJSON {
		err = printJSON(p.out, answer)
	} else {
		_, err = fmt.Fprintf(p.out, "%d restored, %d unchanged, %d in conflict, %d expired, %d skipped\n", r.Restored, r.Unchanged, r.Conflicts, r.Expired, r.Skipped)
		if r.Invalid > 0 {
			fmt.Fprintf(p.log, "warning: restored rows that a write would refuse: %d, such as %s\n", r.Invalid, escape(strings.Join(r.Warnings, "; ")))
		}
	}
	switch {
	case err != nil:
		return printed(err)
	case r.Conflicts > 0:
		f := failed("rows that exist with other content were kept, such as %s: compare with rows get, and replace them with --overwrite", strings.Join(r.Conflicting, ", "))
		f.Code, f.exit = quorate.CodeConflict, exitConflict
		return f
	case r.Restored+r.Unchanged > 0:
		return nil
	case r.Expired > 0:
		return failed(`nothing was restored: to restore an expired row, change or remove "expires" in its line`)
	}
	return failed("nothing was restored: the input has no rows, or only rows of internal or dropped tables")
}
