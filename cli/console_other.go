//go:build !windows

package cli

import (
	"io"
	"os"

	"golang.org/x/sys/unix"
)

// isTerminal reports whether w is a terminal, or another character device that is not the null device.
func isTerminal(w io.Writer) bool {
	f, ok := unescaped(w).(*os.File)
	if !ok {
		return false
	}
	info, err := f.Stat()
	if err != nil || info.Mode()&os.ModeCharDevice == 0 {
		return false
	}
	null, err := os.Stat(os.DevNull)
	return err != nil || !os.SameFile(info, null)
}

// enableEscapes reports whether w is a terminal that follows escape sequences, until restore is called.
func enableEscapes(w io.Writer) (restore func(), ok bool) { return func() {}, isTerminal(w) }

// terminalSize returns the size of w, or the zero value if it is unknown.
func terminalSize(w io.Writer) screenSize {
	f, ok := unescaped(w).(*os.File)
	if !ok {
		return screenSize{}
	}
	size, err := unix.IoctlGetWinsize(int(f.Fd()), unix.TIOCGWINSZ)
	if err != nil {
		return screenSize{}
	}
	return screenSize{columns: int(size.Col), rows: int(size.Row)}
}

// programPath returns the program as the user typed it.
func programPath() string { return os.Args[0] }
