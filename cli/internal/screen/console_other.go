//go:build !windows

package screen

import (
	"io"
	"os"

	"golang.org/x/sys/unix"
)

// IsTerminal reports whether w is a terminal, or another character device that is not the null device.
func IsTerminal(w io.Writer) bool {
	f, ok := Unescaped(w).(*os.File)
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

// EnableEscapes reports whether w is a terminal that follows escape sequences, until restore is called.
func EnableEscapes(w io.Writer) (restore func(), ok bool) { return func() {}, IsTerminal(w) }

// SizeOf returns the size of w, or the zero value if it is unknown.
func SizeOf(w io.Writer) Size {
	f, ok := Unescaped(w).(*os.File)
	if !ok {
		return Size{}
	}
	size, err := unix.IoctlGetWinsize(int(f.Fd()), unix.TIOCGWINSZ)
	if err != nil {
		return Size{}
	}
	return Size{Columns: int(size.Col), Rows: int(size.Row)}
}

// ProgramPath returns the program as the user typed it.
func ProgramPath() string { return os.Args[0] }
