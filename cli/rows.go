package cli

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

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
or an index. These commands need the HTTP port of a member, and +@admin; to read rows
without their hidden fields, +@rows is enough. Each change is added to the audit trail.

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
	cmd.AddCommand(p.tablesRowsCommand(), p.listRowsCommand(), get, p.sqlRowsCommand(), p.patchRowCommand(), p.putRowCommand(), p.deleteRowCommand(),
		p.applyRowsCommand(), p.restoreRowsCommand())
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
