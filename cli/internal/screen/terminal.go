package screen

import (
	"fmt"
	"io"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Any client that may write chooses keys and values, and each node chooses its name. None of them may control the
// terminal of an operator, or pass for a line of the output.

// Terminal is standard output if that is a terminal. It escapes control characters other than tabs and line feeds as
// JSON does, so JSON keeps its meaning.
type Terminal struct {
	File io.Writer
	// partial is the beginning of a character, whose rest comes with the next Write.
	partial string
}

// Write implements io.Writer.
func (t *Terminal) Write(p []byte) (int, error) {
	text := t.partial + string(p)
	end := len(text)
	for i := max(0, end-utf8.UTFMax+1); i < end; i++ {
		if !utf8.FullRuneInString(text[i:]) {
			end = i
		}
	}
	t.partial = text[end:]
	if _, err := io.WriteString(t.File, escapeLines(text[:end])); err != nil {
		return 0, err
	}
	return len(p), nil
}

// Unescaped returns the writer below a terminal, for exact bytes and the escape sequences of this program.
func Unescaped(w io.Writer) io.Writer {
	if t, ok := w.(*Terminal); ok {
		return t.File
	}
	return w
}

// IsControl reports whether a character can move the cursor, begin an escape sequence or reorder the text around it.
func IsControl(char rune) bool {
	return unicode.In(char, unicode.Cc, unicode.Zl, unicode.Zp, unicode.Bidi_Control)
}

// Escape returns a text for one line or one cell of a table, without control characters and invalid bytes.
func Escape(text string) string { return escapeExcept(text, "") }

// escapeLines is escape for a text that is laid out with tabs and line feeds.
func escapeLines(text string) string { return escapeExcept(text, "\t\n") }

func escapeExcept(text, kept string) string {
	var escaped strings.Builder
	for text != "" {
		char, size := utf8.DecodeRuneInString(text)
		switch {
		case char == utf8.RuneError && size == 1:
			fmt.Fprintf(&escaped, `\x%02x`, text[0])
		case IsControl(char) && !strings.ContainsRune(kept, char):
			fmt.Fprintf(&escaped, `\u%04x`, char)
		default:
			escaped.WriteString(text[:size])
		}
		text = text[size:]
	}
	return escaped.String()
}
