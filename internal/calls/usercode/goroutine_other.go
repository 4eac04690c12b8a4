//go:build !(amd64 || arm64) || !gc || purego

package usercode

import (
	"bytes"
	"runtime"
	"strconv"
)

// currentGoroutine returns the number in the first line of a stack trace: "goroutine 7 [running]:". That takes microseconds.
func currentGoroutine() uintptr {
	var header [32]byte
	words := bytes.Fields(header[:runtime.Stack(header[:], false)])
	number, _ := strconv.ParseUint(string(words[1]), 10, 64) // the runtime has formatted it
	return uintptr(number)
}
