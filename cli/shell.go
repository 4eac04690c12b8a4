package cli

import (
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/quorate/quorate/internal/text/shellword"
)

// typedFlag returns a flag for a suggested command, once for each value and with a space before it. A value that cannot be
// pasted into every shell is replaced by the name of the flag in capitals.
func typedFlag(name string, values ...string) (typed string) {
	for _, value := range values {
		typed += " --" + name + " " + shellword.Or(value, strings.ToUpper(name))
	}
	return typed
}

// typedProgram returns the first word of a suggested command.
func typedProgram(path string) string {
	if shellword.IsPlain(filepath.ToSlash(path)) {
		return path
	}
	return shellword.Or(path, shellword.Or(filepath.Base(path), "PROGRAM"))
}

// typedExample returns a command for a help text. The words are the program's own, never a user's. Double quotes work in
// every shell, but JSON needs single quotes.
func typedExample(command string, words ...string) string {
	for _, word := range words {
		switch {
		case shellword.IsPlain(word):
		case strings.ContainsAny(word, "\"\\$`!"):
			word = "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
		default:
			word = `"` + word + `"`
		}
		command += " " + word
	}
	return command
}

// sameID says how to repeat a call with an id, which the user may have chosen.
func sameID(id string) string {
	if shellword.IsPlain(id) {
		return "--id " + id
	}
	return "the same --id"
}

// acceptEscapes adds the flag --escaped, with which a suggested command can pass any text in any shell.
func (g *argumentFlags) acceptEscapes() {
	own := pflag.NewFlagSet("", pflag.ContinueOnError)
	own.BoolVar(&g.escaped, "escaped", false, "")
	addYieldingFlag(g.cmd, own.Lookup("escaped").Value, "escaped", "true", "in the arguments, +XX is the byte with this hexadecimal code, and - is a dash")
	run := g.cmd.RunE
	g.cmd.RunE = func(cmd *cobra.Command, words []string) (err error) {
		if !g.escaped {
			return run(cmd, words)
		}
		lists := [][]string{words}
		for _, f := range g.flags {
			lists = append(lists, f.texts)
		}
		for _, list := range lists {
			for i := range list {
				if list[i], err = shellword.Unescape(list[i]); err != nil {
					return usage("%v", err)
				}
			}
		}
		return run(cmd, words)
	}
}
