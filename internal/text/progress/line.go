package progress

import (
	"fmt"
	"io"
)

// Line is a line on a terminal that is overwritten. It uses no escape sequences, which a Windows console may
// print. It is for one goroutine at a time.
type Line struct {
	Terminal io.Writer
	// width is the length of the text that is shown.
	width int
}

// Show replaces the text of the line, which must be ASCII and fit the terminal.
func (l *Line) Show(text string) {
	fmt.Fprintf(l.Terminal, "\r%-*s", l.width, text)
	l.width = len(text)
}

// Clear erases the line, and leaves the cursor at its beginning.
func (l *Line) Clear() {
	l.Show("")
	l.Show("")
}
