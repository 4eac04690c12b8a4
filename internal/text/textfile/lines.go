package textfile

import (
	"bytes"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"
)

var errAppended = fmt.Errorf("the UTF-16 text has a character outside ASCII, as after text in another encoding was appended; %w", ErrEncoding)

// DecodeLines is Decode for a format that skips comments and is otherwise ASCII, such as a secret. Each line of the
// result is without the space around it, and ends with a line feed.
func DecodeLines(content []byte) ([]byte, error) {
	text, err := Decode(content)
	if err != nil {
		return nil, err
	}
	// ASCII that was appended to UTF-16 decodes without an error, mostly to Chinese characters. The format could take
	// those for a comment, and lose a secret or a certificate. Content that has been decoded, but is not UTF-8, is UTF-16.
	isForeign := func(char rune) bool { return char >= utf8.RuneSelf && char != byteOrderMark }
	if at := bytes.IndexFunc(text, isForeign); at >= 0 && !utf8.Valid(content) {
		return nil, errorAfter(text[:at], errAppended)
	}
	// Files that were joined have several marks.
	plain := strings.NewReplacer(string(byteOrderMark), "", string(rune(endOfFile)), "", "\r\n", "\n", "\r", "\n").Replace(string(text))
	var lines []byte
	for line := range strings.Lines(plain) {
		lines = append(lines, strings.TrimSpace(line)...)
		lines = append(lines, '\n')
	}
	return lines, nil
}

// pemAdvice ends the errors of DecodePEM. Windows exports DER and PFX by default.
const pemAdvice = "convert a binary file (DER, PFX) to PEM with openssl"

// DecodePEM is DecodeLines for certificates and keys, and requires at least one block. It also separates files that were
// joined without a line end, whose blocks package pem would skip silently.
func DecodePEM(content []byte) ([]byte, error) {
	text, err := DecodeLines(content)
	if err != nil {
		return nil, fmt.Errorf("%w, or %s", err, pemAdvice)
	}
	text = bytes.ReplaceAll(text, []byte("----------BEGIN "), []byte("-----\n-----BEGIN "))
	if block, _ := pem.Decode(text); block == nil {
		return nil, errors.New("it has no certificate or key in PEM format; " + pemAdvice)
	}
	return text, nil
}
