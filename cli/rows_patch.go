package cli

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/quorate/quorate/cli/internal/remote"
	"github.com/quorate/quorate/cli/internal/screen"
	"github.com/quorate/quorate/internal/text/shellword"
	repair "github.com/quorate/quorate/rows"
)

func (p *program) patchRowCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "patch TABLE KEY PATCH",
		Short: "Change some fields of a row, and print the previous row",
		Long: `Change the fields of a row that PATCH names, at every depth, and keep all others. null
removes the key of a map, or clears a pointer, a list or a map. A list is replaced
whole. Use - for standard input.

The command prints the previous row, and the command that undoes the change. If a
condition does not hold, nothing changes, and the exit code is 6.`,
		Example: "  " + screen.TypedExample(screen.TypedExample(p.Name+" rows patch", "accounts", "ann", `{"balance":350}`)+" --if", `{"balance":300}`),
	}
	change, flags := new(repair.Change), cmd.Flags()
	flags.IntVar(&change.Version, "version", 0, "only if rows get shows the row in this version of the table")
	expiresFlag(flags, change)
	conditionFlags(flags, &change.Condition)
	return p.rowCommand(change, cmd)
}

func conditionFlags(flags *pflag.FlagSet, c *repair.Condition) {
	flags.Var((*conditionFlag)(&c.If), "if", "only if the row has the values of these fields, which are written as in a patch")
	flags.Var((*conditionFlag)(&c.IfLine), "if-line", "only if the whole row is still as in this line of rows get")
}

// conditionFlag is JSON. It refuses to be empty or repeated, since a part of the condition would then be dropped.
type conditionFlag json.RawMessage

// Set implements pflag.Value.
func (f *conditionFlag) Set(text string) error {
	if *f != nil {
		return errors.New("it is given twice: name all fields in one object")
	}
	if !json.Valid([]byte(text)) {
		return errors.New("it is not JSON")
	}
	*f = conditionFlag(text)
	return nil
}

// String implements pflag.Value.
func (f *conditionFlag) String() string { return string(*f) }

// Type implements pflag.Value.
func (*conditionFlag) Type() string { return "json" }

// undoBytesMax bounds a suggested command by the 8,191 characters that cmd accepts.
const undoBytesMax = 8000

// undoAdvice says how to undo a patch that a command has made.
func (p *program) undoAdvice(cmd *cobra.Command, nodes *remote.Flags, patched repair.Patched) string {
	const byRestore = "rows restore --overwrite brings the previous row back, but also undoes any later change"
	if patched.Unchanged {
		return "nothing has changed: the row had these values already"
	}
	if patched.Undo == nil {
		return "no patch can undo this; " + byRestore
	}
	command := p.typedRowsCommand(cmd, nodes, cmd.Name())
	if command += typedUndo(patched.Undo); len(command) > undoBytesMax {
		return "the command that undoes this is too long for a shell; " + byRestore
	}
	return "to undo this, unless these values change again:\n  " + command
}

// typedRowsCommand returns a sibling of a running command, with the flags that reach the same cluster.
func (p *program) typedRowsCommand(cmd *cobra.Command, nodes *remote.Flags, name string) string {
	command := p.Typed() + " " + cmd.Parent().Name() + " " + name + p.TypedAddrs(nodes.Addrs...) + screen.TypedFlag("http-addr", nodes.HTTPAddrs...)
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if slices.Contains([]string{"secret-file", "tls-ca", "username", "password-file"}, f.Name) {
			command += screen.TypedFlag(f.Name, f.Value.String())
		}
	})
	return command
}

// typedUndo returns the flags and the words of rows patch for an Undo, with a space before each.
func typedUndo(undo *repair.Undo) (typed string) {
	if undo.If != nil {
		typed += " --if " + typedJSON(undo.If)
	}
	if undo.IfLine != nil {
		typed += " --if-line " + typedJSON(undo.IfLine)
	}
	if undo.Version != 0 {
		typed += fmt.Sprint(" --version ", undo.Version)
	}
	if undo.Expires != "" {
		typed += screen.TypedFlag("expires", undo.Expires)
	}
	patch := undo.Row
	if patch == nil {
		patch = json.RawMessage("{}")
	}
	if strings.HasPrefix(undo.Table, "-") || bytes.HasPrefix(undo.Key.Key, []byte("-")) || patch[0] == '-' {
		typed += " --"
	}
	return typed + " " + shellword.Or(undo.Table, "TABLE") + " " + typedJSON(undo.Key.Key) + " " + typedJSON(patch)
}

// typedJSON returns JSON as a word of a suggested command.
func typedJSON(raw json.RawMessage) string {
	if shellword.IsPlain(string(raw)) {
		return string(raw)
	}
	return "'" + screen.Escape(shellword.JSON(string(raw))) + "'"
}
