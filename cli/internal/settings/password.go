package settings

import (
	"strings"

	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/internal/text/textfile"
)

// Passwords are given to the program in files, because other users of a machine can see its arguments. Editors and shells
// write such a file in different ways: with or without a final newline, with CRLF, or in another encoding of Unicode. This
// file extracts the password from the file, and explains a refusal that stray characters may have caused.
//
// Invariants:
//
//   - A file that is accepted must give the same password in every release. Clusters store hashes of that password,
//     so trimming more or less would lock users out.
//   - A named file never gives the empty password, which stands for "no password". An empty file is an error, so that it
//     cannot turn a login off.
//   - No message contains the password.

// ReadPassword returns the password in a file. flag is the name of the flag that names the file, for errors. If file is
// empty, the flag was not given, and the password is empty.
func ReadPassword(flag, file string) (string, error) {
	if file == "" {
		return "", nil
	}
	content, err := textfile.ReadBytes(file, textfile.SettingsBytesMax)
	if err != nil {
		return "", failure.New("read the password of --%s: %v", flag, err)
	}
	text, err := textfile.Decode(content)
	if err != nil {
		return "", failure.Usage("--%s: %s: %v, or replace a binary password with one that is text", flag, file, err)
	}
	password := passwordIn(string(text))
	if password == "" {
		return "", failure.Usage("--%s: %s is empty", flag, file)
	}
	return password, nil
}

// passwordIn returns the password in the text of a file: all from the start of the first line that is not blank to the end of
// the last such line, without its line ending. Spaces and tabs on those lines are a part of the password, and so are the
// line endings between them. The result is empty if all lines are blank.
func passwordIn(text string) string {
	const (
		lineEnds = "\r\n"
		blanks   = lineEnds + " \t"
	)
	// text[visibleBegin:visibleEnd] is the text without any blanks around it.
	visibleBegin := len(text) - len(strings.TrimLeft(text, blanks))
	if visibleBegin == len(text) {
		return ""
	}
	visibleEnd := len(strings.TrimRight(text, blanks))
	// Both ends are then moved outward to the borders of their lines. On the first line, LastIndexAny returns -1, which
	// gives 0. The appended newline ends a last line that has no line ending.
	begin := strings.LastIndexAny(text[:visibleBegin], lineEnds) + 1
	end := visibleEnd + strings.IndexAny(text[visibleEnd:]+"\n", lineEnds)
	return text[begin:end]
}

// PasswordHint returns a remark for the end of the message about a refused login, if the refused password has characters that its user probably did
// not intend. Otherwise it returns "".
func PasswordHint(password string) string {
	switch {
	case strings.ContainsAny(password, "\r\n"):
		return "; the file has several lines, and all are part of the password"
	case password != strings.TrimSpace(password):
		return "; it begins or ends with a space, which counts: in cmd, echo keeps the space before >"
	}
	return ""
}
