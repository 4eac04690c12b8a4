// Package textfile reads text as editors and shells save it, and returns it as UTF-8.
//
// Every file that a person can save goes through this package. Text is UTF-8, or UTF-16 if it begins with a byte
// order mark. Anything else is refused: no encoding is guessed, and no character is replaced. A stored value is no
// text file, and stays exact. What the text means is left to the caller.
package textfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"unicode/utf8"
)

// ErrEncoding is wrapped by the error for bytes that are not text in one of the two encodings. The error quotes none of
// the bytes, which may be those of a password.
var ErrEncoding = errors.New("save it as UTF-8")

const byteOrderMark = '\ufeff'

// Decode returns the text in the content of a file, as NewReader does. An error is a *LineError, and comes with the
// text before its cause.
func Decode(content []byte) ([]byte, error) {
	// Each HTTP body passes here, so content that decoding would not change is not copied.
	if utf8.Valid(content) && bytes.IndexByte(content, 0) < 0 && !bytes.HasPrefix(content, []byte(string(byteOrderMark))) {
		return content, nil
	}
	text, err := io.ReadAll(NewReader(bytes.NewReader(content)))
	if err != nil {
		return text, errorAfter(text, err)
	}
	return text, nil
}

// errorAfter returns the error for a cause that follows a text.
func errorAfter(text []byte, cause error) error {
	return &LineError{Line: 1 + bytes.Count(text, []byte("\n")), Err: cause}
}

// ReadFile returns the text in a file, as Decode does. It has the limit of ReadBytes.
func ReadFile(name string, bytesMax int) ([]byte, error) {
	content, err := ReadBytes(name, bytesMax)
	if err != nil {
		return nil, err
	}
	text, err := Decode(content)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return text, nil
}
