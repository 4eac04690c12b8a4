// Package textfile reads text as editors and shells save it, and returns it as UTF-8.
//
// Every file that a person can save goes through this package, so that a byte order mark, UTF-16 and
// UTF-32 give the same result as clean UTF-8. A stored value is no text file, and stays exact. What the text
// means is left to the caller.
package textfile

import (
	"bytes"
	"fmt"
	"io"
	"unicode/utf8"
)

// Decode returns the text in the content of a file. UTF-8 is not copied, and not validated. With an error, it
// returns the text before the cause.
func Decode(content []byte) ([]byte, error) {
	encoding, mark := Detect(content)
	if encoding == UTF8 {
		return content[mark:], nil
	}
	return io.ReadAll(NewReader(bytes.NewReader(content)))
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

// CheckUTF8 returns an error that names the first byte of a text which is not valid UTF-8. The code page of
// such a text cannot be told from its bytes, so it is not guessed.
func CheckUTF8(text []byte) error {
	if utf8.Valid(text) {
		return nil
	}
	for {
		char, size := utf8.DecodeRune(text)
		if char == utf8.RuneError && size == 1 {
			return fmt.Errorf("the text is not valid UTF-8: it has the byte 0x%02X, as in a code page such as Windows-1252; save it as UTF-8", text[0])
		}
		text = text[size:]
	}
}
