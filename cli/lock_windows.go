package cli

import (
	"os"
	"os/exec"
)

// superviseChild leaves a command as it is: its context kills it. The console passes an interrupt to it, so stop does nothing.
func superviseChild(*exec.Cmd, bool) (stop func()) { return func() {} }

func exitCodeOf(state *os.ProcessState) int { return state.ExitCode() }
