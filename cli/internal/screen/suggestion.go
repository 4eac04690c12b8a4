package screen

import (
	"path/filepath"
	"strings"

	"github.com/quorate/quorate/internal/text/shellword"
)

// TypedFlag returns a flag for a suggested command, once for each value and with a space before it. A value that cannot be
// pasted into every shell is replaced by the name of the flag in capitals.
func TypedFlag(name string, values ...string) (typed string) {
	for _, value := range values {
		typed += " --" + name + " " + shellword.Or(value, strings.ToUpper(name))
	}
	return typed
}

// TypedProgram returns the first word of a suggested command.
func TypedProgram(path string) string {
	if shellword.IsPlain(filepath.ToSlash(path)) {
		return path
	}
	return shellword.Or(path, shellword.Or(filepath.Base(path), "PROGRAM"))
}

// TypedExample returns a command for a help text. The words are the program's own, never a user's. Double quotes work in
// every shell, but JSON needs single quotes.
func TypedExample(command string, words ...string) string {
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

// SameID says how to repeat a call with an id, which the user may have chosen.
func SameID(id string) string {
	if shellword.IsPlain(id) {
		return "--id " + id
	}
	return "the same --id"
}

// Absolute returns the absolute path, or dir if the working directory does not exist.
func Absolute(dir string) string {
	if path, err := filepath.Abs(dir); err == nil {
		return path
	}
	return dir
}
