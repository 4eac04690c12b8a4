package cli

import (
	"strings"

	"github.com/quorate/quorate/internal/text/textfile"
)

// readPassword returns the password in the file that a flag names, empty if there is none.
func readPassword(flag, file string) (string, error) {
	if file == "" {
		return "", nil
	}
	content, err := textfile.ReadBytes(file, textfile.SettingsBytesMax)
	if err != nil {
		return "", failed("read the password of --%s: %v", flag, err)
	}
	text, err := textfile.Decode(content)
	if err != nil {
		return "", usage("--%s: %s: %v, or replace a binary password with one that is text", flag, file, err)
	}
	password := passwordIn(string(text))
	if password == "" {
		return "", usage("--%s: %s is empty", flag, file)
	}
	return password, nil
}

// passwordIn returns a text without the blank lines around it. Spaces in the password's line count. Users' hashes
// are of this result, so it must never change for a file that is accepted.
func passwordIn(text string) string {
	const lineEnds = "\r\n"
	begin := len(text) - len(strings.TrimLeft(text, lineEnds+" \t"))
	if begin == len(text) {
		return ""
	}
	end := len(strings.TrimRight(text, lineEnds+" \t"))
	end += strings.IndexAny(text[end:]+"\n", lineEnds)
	return text[strings.LastIndexAny(text[:begin], lineEnds)+1 : end]
}

// wrongPassword follows the address of a node that refuses a login.
const wrongPassword = " refuses the password in --password-file"

// passwordHint returns what may be wrong with a refused password, for the end of a message.
func passwordHint(password string) string {
	switch {
	case strings.ContainsAny(password, "\r\n"):
		return "; the file has several lines, and all are part of the password"
	case password != strings.TrimSpace(password):
		return "; it begins or ends with a space, which counts: in cmd, echo keeps the space before >"
	}
	return ""
}
