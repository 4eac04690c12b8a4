package screen

import (
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"

	"golang.org/x/sys/windows"
)

// consoleOf returns the handle and the mode of w, if it is a console.
func consoleOf(w io.Writer) (console windows.Handle, mode uint32, ok bool) {
	f, ok := Unescaped(w).(*os.File)
	if !ok {
		return 0, 0, false
	}
	console = windows.Handle(f.Fd())
	err := windows.GetConsoleMode(console, &mode)
	return console, mode, err == nil
}

// IsTerminal reports whether w is a console.
func IsTerminal(w io.Writer) bool {
	_, _, ok := consoleOf(w)
	return ok
}

// EnableEscapes reports whether w is a console that follows escape sequences, until restore is called.
// The window of cmd prints them unless it is asked.
func EnableEscapes(w io.Writer) (restore func(), ok bool) {
	console, mode, ok := consoleOf(w)
	if !ok || windows.SetConsoleMode(console, mode|windows.ENABLE_PROCESSED_OUTPUT|windows.ENABLE_VIRTUAL_TERMINAL_PROCESSING) != nil {
		return func() {}, false
	}
	return func() { _ = windows.SetConsoleMode(console, mode) }, true // the window may be closed
}

// SizeOf returns the size of the window of w, or the zero value if it is unknown.
func SizeOf(w io.Writer) Size {
	var info windows.ConsoleScreenBufferInfo
	if console, _, ok := consoleOf(w); !ok || windows.GetConsoleScreenBufferInfo(console, &info) != nil {
		return Size{}
	}
	return Size{int(info.Window.Right-info.Window.Left) + 1, int(info.Window.Bottom-info.Window.Top) + 1}
}

// ProgramPath returns the program as the user may have typed it. PowerShell and bash pass the whole path.
var ProgramPath = sync.OnceValue(func() string {
	path := os.Args[0]
	if filepath.IsAbs(path) {
		name := filepath.Base(path)
		if found, err := exec.LookPath(name); err == nil && strings.EqualFold(found, path) {
			path = name
		} else if strings.EqualFold(Absolute(name), path) {
			path = `.\` + name
		}
	}
	if ext := filepath.Ext(path); strings.EqualFold(ext, ".exe") {
		return strings.TrimSuffix(path, ext)
	}
	return path
})
