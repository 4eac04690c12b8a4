package cli

import (
	"regexp"
	"strings"
)

// shell is the command interpreter into which the user types the commands that this program prints.
type shell string

const (
	posixShell shell = "posix"
	cmdShell   shell = "cmd"
	// windowsPowerShell is version 5.1, which is part of Windows. It does not escape the double
	// quotes in the arguments of a program, as powerShell does since 7.3.
	windowsPowerShell shell = "powershell"
	powerShell        shell = "pwsh"
)

// shellOf returns the shell that has the name of a Windows program, such as pwsh.exe.
func shellOf(program string) (s shell, ok bool) {
	switch name := strings.TrimSuffix(strings.ToLower(program), ".exe"); name {
	case "cmd", "powershell", "pwsh":
		return shell(name), true
	case "bash", "sh", "zsh", "fish":
		return posixShell, true
	}
	return "", false
}

var (
	// posixWord and windowsWord match the words that need no quotes. zsh expands a leading =. PowerShell expands a
	// leading ~, and splits a word such as -a.b.
	posixWord   = regexp.MustCompile(`^[\w@%+:,./-][\w@%+=:,./#-]*$`)
	windowsWord = regexp.MustCompile(`^([\w+=:./\\][\w+=:./\\~#-]*|-[\w-]*)$`)
	// beforeQuote matches a double quote, and the backslashes that a Windows program takes for escapes there.
	beforeQuote = regexp.MustCompile(`(\\*)"`)
	cmdSpecial  = regexp.MustCompile(`[&|<>^%"]`)
	// singleQuote matches what ends a string in PowerShell.
	singleQuote = regexp.MustCompile(`['‘’‚‛]`)
)

// quote returns what is typed so that a program gets the word as one argument. The dashboard does the
// same in web/ui/shell.js.
func (s shell) quote(word string) string {
	switch {
	case s == posixShell && posixWord.MatchString(word), s != posixShell && windowsWord.MatchString(word):
		return word
	case s == posixShell:
		return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
	case s == cmdShell:
		quoted := `"` + escapeEnd(escapeQuotes(word)) + `"`
		if strings.ContainsAny(word, "&|<>^%") { // quotes do not protect %, and cmd takes \" for their end
			return cmdSpecial.ReplaceAllString(quoted, "^$0")
		}
		return quoted
	case s == windowsPowerShell && word == "":
		word = `""` // it drops an empty argument
	case s == windowsPowerShell:
		if word = escapeQuotes(word); strings.Contains(word, " ") { // it adds double quotes then
			word = escapeEnd(word)
		}
	}
	return "'" + singleQuote.ReplaceAllString(word, "$0$0") + "'"
}

// escapeQuotes escapes the double quotes in an argument of a Windows program.
func escapeQuotes(word string) string { return beforeQuote.ReplaceAllString(word, `$1$1\"`) }

// escapeEnd doubles the backslashes at the end of such an argument, which would escape the quote after it.
func escapeEnd(word string) string { return word + word[len(strings.TrimRight(word, `\`)):] }

// command returns what is typed to run the program at a path.
func (s shell) command(path string) string {
	quoted := s.quote(path)
	switch {
	case quoted == path || s == posixShell:
		return quoted
	case s == cmdShell:
		return `"` + path + `"`
	}
	return "& " + quoted // otherwise it is a string
}

// nextLine returns the end of a line after which a command continues.
func (s shell) nextLine() string {
	switch s {
	case posixShell:
		return " \\\n"
	case cmdShell:
		return " ^\n"
	}
	return " `\n"
}

// curl returns the command of curl. In Windows PowerShell, curl alone is Invoke-WebRequest.
func (s shell) curl() string {
	if s == windowsPowerShell {
		return "curl.exe"
	}
	return "curl"
}

// call returns a command and its arguments as they are typed.
func (s shell) call(command string, words ...string) string {
	for _, word := range words {
		command += " " + s.quote(word)
	}
	return command
}
