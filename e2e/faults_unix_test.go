//go:build unix

package e2e

import "syscall"

// pause stops the program with SIGSTOP.
func (p *process) pause() {
	p.t.Helper()
	must(p.t, p.cmd.Process.Signal(syscall.SIGSTOP))
}

// resume continues a paused program.
func (p *process) resume() {
	p.t.Helper()
	must(p.t, p.cmd.Process.Signal(syscall.SIGCONT))
}

// nodeFault is a way in which a node stops serving for a while.
type nodeFault struct {
	name       string
	begin, end func(*process)
}

func nodeFaults() []nodeFault {
	return []nodeFault{
		{"SIGKILL", (*process).kill, (*process).start},
		{"SIGSTOP", (*process).pause, (*process).resume},
	}
}
