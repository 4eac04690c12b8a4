package settings

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/cli/internal/failure"
)

// NoWords is the cobra.PositionalArgs of a command that takes only flags.
func NoWords(cmd *cobra.Command, words []string) error {
	if len(words) > 0 {
		return Unexpected(cmd, words[0])
	}
	return nil
}

// Unexpected returns the failure of a command with too many arguments.
func Unexpected(cmd *cobra.Command, word string) *failure.Error {
	if cmd.HasSubCommands() && cmd.Use == cmd.Name() {
		var names []string
		for _, child := range cmd.Commands() {
			names = append(names, child.Name())
		}
		return failure.Usage("unexpected argument %.40q; the commands of %s are: %s", word, cmd.Name(), strings.Join(names, ", "))
	}
	return failure.Usage("unexpected argument %.40q; usage: %s", word, cmd.UseLine())
}

// Missing returns the failure of a command without a required argument.
func Missing(cmd *cobra.Command, name string) *failure.Error {
	return failure.Usage("%s is missing; usage: %s", name, cmd.UseLine())
}

// Stdio is the file name that stands for standard output or standard input.
const Stdio = "-"

// OneFile is the cobra.PositionalArgs of a command with a file. It replaces the word with the path that it means.
func OneFile(cmd *cobra.Command, words []string) error {
	switch len(words) {
	case 0:
		return Missing(cmd, "FILE")
	case 1:
		if err := (*pathValue)(&words[0]).Set(words[0]); err != nil {
			return failure.Usage("%q: %v", words[0], err)
		}
		return nil
	}
	return Unexpected(cmd, words[1])
}
