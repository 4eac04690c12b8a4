//go:build (amd64 || arm64) && gc && !purego

package usercode

// currentGoroutine returns a number that no other live goroutine has. It is the address of the runtime's record of the
// goroutine, which never moves and is never read here. A goroutine that starts later may get the same address.
//
// Each linearizable read calls it while a transaction runs. A look at the stack instead would add a large part to a short read.
func currentGoroutine() uintptr
