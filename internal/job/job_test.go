package job_test

import (
	"errors"
	"os"
	"os/exec"
	"testing"

	"github.com/quorate/quorate/internal/job"
)

// tangle is a job with every kind of descendant.
var tangle = []string{"script", "grouped", "worker-1", "detached", "lock-inner", "worker-2", "detached-2"}

func TestRun_WaitsForOrphans(t *testing.T) {
	for _, orphan := range []string{roleWorker, roleGrouped, roleDetached} {
		t.Run(orphan, func(t *testing.T) {
			s := newStage(t)
			mustExit := s.lock("script", "script-2", orphan)
			s.actor("script-2").order("exit 0")
			s.actor("script").order("exit 7")
			s.mustEnd("script", "script-2")
			for range 100 {
				s.actor(orphan).mustRun()
				s.actor(roleLock).mustRun()
			}
			s.actor(orphan).order("exit 9")
			mustExit(7)
		})
	}
}

func TestRun_HoldEnds_KillsAll(t *testing.T) {
	s := newStage(t)
	mustExit := s.lock(tangle...)
	s.actor("worker-1").order("exit 0") // its child becomes an orphan
	s.mustEnd("worker-1")
	s.actor(roleLock).order("lose")
	mustExit(exitLost)
	s.mustHaveEnded(tangle...)
}

func TestRun_HoldEnds_KillsOrphans(t *testing.T) {
	s := newStage(t)
	mustExit := s.lock("script", "detached")
	s.actor("script").order("exit 0")
	s.mustEnd("script")
	s.actor(roleLock).order("lose")
	mustExit(exitLost)
	s.mustHaveEnded("detached")
}

// The context of the hold does not end, as in a caller that is suspended.
func TestRun_DeadlinePasses_KillsAll(t *testing.T) {
	s := newStage(t)
	mustExit := s.lock(tangle...)
	s.actor(roleLock).order("renew 0s")
	mustExit(exitLost)
	s.mustHaveEnded(tangle...)
}

func TestRun_CallerKilled_KillsAll(t *testing.T) {
	s := newStage(t)
	s.lock(tangle...)
	caller, err := os.FindProcess(s.actor(roleLock).pid)
	must(t, err)
	must(t, caller.Kill())
	s.mustEnd(tangle...)
}

func TestRun_CannotStart(t *testing.T) {
	if _, err := (job.Command{Args: []string{"no-such-command"}}).Run(t.Context(), newHold(0)); !errors.Is(err, exec.ErrNotFound) {
		t.Errorf("a missing command: %v", err)
	}
	ended := newHold(0)
	ended.lose()
	if _, err := (job.Command{Args: self("-test.run=^$")}).Run(t.Context(), ended); !errors.Is(err, job.ErrLost) {
		t.Errorf("a hold that has ended: %v", err)
	}
}
