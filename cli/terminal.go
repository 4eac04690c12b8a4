package cli

import (
	"fmt"
	"io"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Any client that may write chooses keys and values, and each node chooses its name. None of them may control the
// terminal of an operator, or pass for a line of the output.

// terminal is standard output if that is a terminal. It escapes control characters other than tabs and line feeds as
// JSON does, so JSON keeps its meaning.
type terminal struct {
	file io.Writer
	// partial is the beginning of a character, whose rest comes with the next Write.
	partial string
}

// Write implements io.Writer.
func (t *terminal) Write(p []byte) (int, error) {
	text := t.partial + string(p)
	end := len(text)
	for i := max(0, end-utf8.UTFMax+1); i < end; i++ {
		if !utf8.FullRuneInString(text[i:]) {
			end = i
		}
	}
	t.partial = text[end:]
	if _, err := io.WriteString(t.file, escapeLines(text[:end])); err != nil {
		return 0, err
	}
	return len(p), nil
}

// unescaped returns the writer below a terminal, for exact bytes and the escape sequences of this program.
func unescaped(w io.Writer) io.Writer {
	if t, ok := w.(*terminal); ok {
		return t.file
	}
	return w
}

// isControl reports whether a character can move the cursor, begin an escape sequence or reorder the text around it.
func isControl(char rune) bool {
	return unicode.In(char, unicode.Cc, unicode.Zl, unicode.Zp, unicode.Bidi_Control)
}

// escape returns a text for one line or one cell of a table, without control characters and invalid bytes.
func escape(text string) string { return escapeExcept(text, "") }

// escapeLines is escape for a text that is laid out with tabs and line feeds.
func escapeLines(text string) string { return escapeExcept(text, "\t\n") }

func escapeExcept(text, kept string) string {
	var escaped strings.Builder
	for text != "" {
		char, size := utf8.DecodeRuneInString(text)
		switch {
		case char == utf8.RuneError && size == 1:
			fmt.Fprintf(&escaped, `\x%02x`, text[0])
		case isControl(char) && !strings.ContainsRune(kept, char):
			fmt.Fprintf(&escaped, `\u%04x`, char)
		default:
			escaped.WriteString(text[:size])
		}
		text = text[size:]
	}
	return escaped.String()
}
