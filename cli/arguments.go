package cli

import (
	"strings"

	"github.com/spf13/cobra"
)

// noWords is the cobra.PositionalArgs of a command that takes only flags.
func noWords(cmd *cobra.Command, words []string) error {
	if len(words) > 0 {
		return unexpected(cmd, words[0])
	}
	return nil
}

// unexpected returns the failure of a command with too many arguments.
func unexpected(cmd *cobra.Command, word string) *failure {
	if cmd.HasSubCommands() && cmd.Use == cmd.Name() {
		var names []string
		for _, child := range cmd.Commands() {
			names = append(names, child.Name())
		}
		return usage("unexpected argument %.40q; the commands of %s are: %s", word, cmd.Name(), strings.Join(names, ", "))
	}
	return usage("unexpected argument %.40q; usage: %s", word, cmd.UseLine())
}

// missing returns the failure of a command without a required argument.
func missing(cmd *cobra.Command, name string) *failure {
	return usage("%s is missing; usage: %s", name, cmd.UseLine())
}

// stdio is the file name that stands for standard output or standard input.
const stdio = "-"

// oneFile is the cobra.PositionalArgs of a command with a file. It replaces the word with the path that it means.
func oneFile(cmd *cobra.Command, words []string) error {
	switch len(words) {
	case 0:
		return missing(cmd, "FILE")
	case 1:
		if err := (*pathValue)(&words[0]).Set(words[0]); err != nil {
			return usage("%q: %v", words[0], err)
		}
		return nil
	}
	return unexpected(cmd, words[1])
}
