package cli

import (
	"strings"
	"unicode"

	"github.com/spf13/cobra"
)

// protectNegatives makes negative numbers arguments instead of flags, as in inc hits -5: it moves
// the flags before them, with -- in between.
func protectNegatives(root *cobra.Command, args []string) []string {
	flags, words, negative := splitArgs(root, args)
	if commands := commandOf(root, words); !negative || len(commands) == 1 && commands[0].HasSubCommands() {
		return args // after --, cobra finds no subcommand
	}
	protected := append([]string{words[0]}, flags...)
	return append(append(protected, "--"), words[1:]...)
}

// splitArgs divides a command line into the flags with their values, and the words. negative is true if a word would
// pass for a flag.
func splitArgs(root *cobra.Command, args []string) (flags, words []string, negative bool) {
	for i := 0; i < len(args); i++ {
		arg := args[i]
		switch {
		case arg == "--":
			words = append(words, args[i+1:]...)
			i = len(args)
		case isNegative(arg):
			words = append(words, arg)
			negative = true
		case len(arg) > 1 && arg[0] == '-':
			flags = append(flags, arg)
			if takesValue(commandOf(root, words), arg) && i+1 < len(args) {
				i++
				flags = append(flags, args[i])
			}
		default:
			words = append(words, arg)
		}
	}
	return flags, words, negative
}

// isNegative reports whether a word begins as a negative number or duration does. No flag is a digit.
func isNegative(arg string) bool {
	rest, ok := strings.CutPrefix(arg, "-")
	digits := strings.TrimPrefix(rest, ".")
	return ok && (digits != "" && unicode.IsDigit(rune(digits[0])) || strings.EqualFold(rest, "inf") || strings.EqualFold(rest, "infinity"))
}

// commandOf returns the command that the first word names, or all commands if there are no words
// yet.
func commandOf(root *cobra.Command, words []string) []*cobra.Command {
	if len(words) > 0 {
		for _, cmd := range root.Commands() {
			if cmd.Name() == words[0] || cmd.HasAlias(words[0]) {
				return []*cobra.Command{cmd}
			}
		}
	}
	return root.Commands()
}

// takesValue reports whether the word after a flag is its value. Flags before the command have the
// same type in all commands.
func takesValue(commands []*cobra.Command, arg string) bool {
	for _, cmd := range commands {
		f := cmd.Flags().Lookup(strings.TrimLeft(arg, "-"))
		if f == nil && len(arg) == 2 {
			f = cmd.Flags().ShorthandLookup(arg[1:])
		}
		if f != nil {
			return f.NoOptDefVal == ""
		}
	}
	return false
}
