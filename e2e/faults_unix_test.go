//go:build unix

package e2e

import "github.com/quorate/quorate/internal/test/procs"

// nodeFault is a way in which a node stops serving for a while.
type nodeFault struct {
	name       string
	begin, end func(*procs.Child) error
}

func nodeFaults() []nodeFault {
	return []nodeFault{
		{"SIGKILL", (*procs.Child).Kill, (*procs.Child).Start},
		{"SIGSTOP", (*procs.Child).Pause, (*procs.Child).Resume},
	}
}
