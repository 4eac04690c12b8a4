package cli

import (
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"unsafe"

	"golang.org/x/sys/windows"
)

// consoleOf returns the handle and the mode of w, if it is a console.
func consoleOf(w io.Writer) (console windows.Handle, mode uint32, ok bool) {
	f, ok := unescaped(w).(*os.File)
	if !ok {
		return 0, 0, false
	}
	console = windows.Handle(f.Fd())
	err := windows.GetConsoleMode(console, &mode)
	return console, mode, err == nil
}

// isTerminal reports whether w is a console.
func isTerminal(w io.Writer) bool {
	_, _, ok := consoleOf(w)
	return ok
}

// enableEscapes reports whether w is a console that follows escape sequences, until restore is called.
// The window of cmd prints them unless it is asked.
func enableEscapes(w io.Writer) (restore func(), ok bool) {
	console, mode, ok := consoleOf(w)
	if !ok || windows.SetConsoleMode(console, mode|windows.ENABLE_PROCESSED_OUTPUT|windows.ENABLE_VIRTUAL_TERMINAL_PROCESSING) != nil {
		return func() {}, false
	}
	return func() { _ = windows.SetConsoleMode(console, mode) }, true // the window may be closed
}

// terminalSize returns the size of the window of w, or the zero value if it is unknown.
func terminalSize(w io.Writer) screenSize {
	var info windows.ConsoleScreenBufferInfo
	if console, _, ok := consoleOf(w); !ok || windows.GetConsoleScreenBufferInfo(console, &info) != nil {
		return screenSize{}
	}
	return screenSize{int(info.Window.Right-info.Window.Left) + 1, int(info.Window.Bottom-info.Window.Top) + 1}
}

// ancestorsMax bounds the search for a shell. Between it and this program may be go run, or the shim
// of a package manager.
const ancestorsMax = 4

// parentShell returns the shell that has started this program, or else cmd. The environment does not
// tell: each shell passes on the variables of the others.
var parentShell = sync.OnceValue(func() shell {
	id := uint32(os.Getpid())
	for range 1 + ancestorsMax {
		path, parent, err := describeProcess(id)
		if err != nil {
			break
		}
		if s, ok := shellOf(filepath.Base(path)); ok {
			return s
		}
		id = parent
	}
	return cmdShell
})

// describeProcess returns the path of the program that a process runs, and the id of its parent.
func describeProcess(id uint32) (path string, parent uint32, err error) {
	process, err := windows.OpenProcess(windows.PROCESS_QUERY_LIMITED_INFORMATION, false, id)
	if err != nil {
		return "", 0, err
	}
	defer windows.CloseHandle(process)
	var info windows.PROCESS_BASIC_INFORMATION
	if err := windows.NtQueryInformationProcess(process, windows.ProcessBasicInformation, unsafe.Pointer(&info), uint32(unsafe.Sizeof(info)), nil); err != nil {
		return "", 0, err
	}
	name, size := make([]uint16, windows.MAX_LONG_PATH), uint32(windows.MAX_LONG_PATH)
	err = windows.QueryFullProcessImageName(process, 0, &name[0], &size)
	return windows.UTF16ToString(name), uint32(info.InheritedFromUniqueProcessId), err
}

// programPath returns the program as the user may have typed it. PowerShell and bash pass the whole path.
var programPath = sync.OnceValue(func() string {
	path := os.Args[0]
	if filepath.IsAbs(path) {
		name := filepath.Base(path)
		if found, err := exec.LookPath(name); err == nil && strings.EqualFold(found, path) {
			path = name
		} else if strings.EqualFold(absolute(name), path) {
			path = `.\` + name
		}
	}
	if ext := filepath.Ext(path); strings.EqualFold(ext, ".exe") {
		return strings.TrimSuffix(path, ext)
	}
	return path
})
