//go:build !linux

package procs

import "os/exec"

// KillWithParent does nothing: on this system a process survives a parent that dies without cleaning up.
func KillWithParent(*exec.Cmd) {}
