package cli

import (
	"bytes"
	"context"
	"encoding/binary"
	"strings"
	"time"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/quorate/quorate/internal/resp"
	"github.com/quorate/quorate/internal/text/textfile"
)

// readPassword returns the password in the file that a flag names, empty if there is none.
func readPassword(flag, file string) (string, error) {
	password, _, err := readPasswords(flag, file)
	return password, err
}

// readPasswords is readPassword, and also returns the password that release v0.2.0 has read from the file.
func readPasswords(flag, file string) (password, former string, err error) {
	if file == "" {
		return "", "", nil
	}
	content, err := textfile.ReadBytes(file, textfile.SettingsBytesMax)
	if err != nil {
		return "", "", failed("read the password of --%s: %v", flag, err)
	}
	former = formerPassword(content)
	password, isText := passwordIn(content)
	if !isText {
		password = former
	}
	if password == "" {
		return "", "", usage("--%s: %s is empty", flag, file)
	}
	return password, former, nil
}

// passwordIn returns the text in a file without the blank lines around it. Spaces in its line count. isText is false
// for random bytes, which may begin like UTF-16 or like a blank line.
func passwordIn(content []byte) (password string, isText bool) {
	decoded, err := textfile.Decode(content)
	text := string(decoded)
	encoding, mark := textfile.Detect(content)
	guessed := encoding != textfile.UTF8 && mark == 0
	if err != nil || !utf8.ValidString(text) || guessed && bytes.Count(content, []byte{0}) < len(content)/4 {
		return "", false
	}
	const lineEnds = "\r\n"
	begin := len(text) - len(strings.TrimLeft(text, lineEnds+" \t"))
	if begin == len(text) {
		return "", false
	}
	end := len(strings.TrimRight(text, lineEnds+" \t"))
	end += strings.IndexAny(text[end:]+"\n", lineEnds)
	return text[strings.LastIndexAny(text[:begin], lineEnds)+1 : end], true
}

// formerPassword reads a file as release v0.2.0 does, which knows only one form of UTF-16, and keeps most blank lines.
//
// Legacy(v0.2.0): the hash of a user may be of the password that this function returns.
func formerPassword(content []byte) string {
	text := strings.TrimPrefix(string(content), "\ufeff")
	if wide, ok := bytes.CutPrefix(content, []byte("\xff\xfe")); ok && len(wide)%2 == 0 {
		units := make([]uint16, len(wide)/2)
		for i := range units {
			units[i] = binary.LittleEndian.Uint16(wide[2*i:])
		}
		text = string(utf16.Decode(units))
	}
	return strings.TrimRight(text, "\r\n")
}

// choosePassword logs in with the former password of the file if the nodes refuse its text.
//
// Legacy(v0.2.0): see formerPassword.
func (r *clientFlags) choosePassword() {
	if r.password == nil || !r.password.isAmbiguous() {
		return
	}
	_, err := r.ask(context.Background(), r.timeout, func(time.Duration) []byte { return resp.AppendCall(nil, "PING") })
	if err != nil && strings.Contains(err.Error(), wrongPassword) {
		r.password.useFormer()
	}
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
