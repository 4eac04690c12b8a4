//go:build unix && !linux

package job

import (
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

const (
	// adoptsOrphans is whether an orphan of the job becomes a child of the nearest helper.
	adoptsOrphans = false
	// clockID includes the time during which the machine sleeps, on macOS.
	clockID = unix.CLOCK_MONOTONIC
)

func executable() (string, error) { return os.Executable() }

func becomeHelper(string) error { return nil }

// commandAttributes adds the mark to the environment.
func commandAttributes(mark string) *syscall.ProcAttr {
	return &syscall.ProcAttr{Env: append(os.Environ(), markVariable(mark)), Sys: &syscall.SysProcAttr{}}
}

// markVariable has the mark in its name, so that a process in nested jobs has the variables of all of them.
func markVariable(mark string) string { return "_JOB_" + mark + "=1" }

func systemSignals() []os.Signal { return nil }

// childrenOf returns nothing: only the table of all processes has the parents.
func childrenOf(int) []int { return nil }
