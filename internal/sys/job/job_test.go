package job_test

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/sys/job"
	"github.com/quorate/quorate/internal/test/testkit"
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

// A process that was only half started would never exit, and whoever reads the output of the job would wait forever.
func TestRun_CallerKilledWhileStarting_LeavesNothing(t *testing.T) {
	for delay := time.Millisecond / 2; delay < 500*time.Millisecond; delay += delay / 2 {
		t.Run(delay.String(), func(t *testing.T) {
			s := newStage(t)
			cmd := s.command(self(roleLock, roleWorker)...)
			findLeftovers := s.startWatched(cmd)
			s.actor(roleLock)
			time.Sleep(delay)
			must(t, cmd.Process.Kill())
			testkit.WaitFor(t, "all processes have exited", findLeftovers)
		})
	}
}

func TestRun_PassesArgumentsEnvironmentAndStreams(t *testing.T) {
	t.Parallel()
	args := []string{"", "two words", `"quoted" \`, "größe 🔒"}
	run := func(stdin io.Reader, stdout, stderr io.Writer) {
		t.Helper()
		env := append(os.Environ(), echoVariable+"=replaced", echoVariable+"=a=ü", "GORACE=atexit_sleep_ms=0")
		c := job.Command{Args: self(args...), Env: env, Stdin: stdin, Stdout: stdout, Stderr: stderr}
		if code, err := c.Run(t.Context(), newHold(time.Hour)); code != exitEchoed || err != nil {
			t.Fatalf("exit code %d, %v", code, err)
		}
	}
	input, report := strings.Repeat("more than a pipe holds\n", 10_000), fmt.Sprintf("a=ü %q", args)

	var stdout, stderr, both strings.Builder
	run(strings.NewReader(input), &stdout, &stderr)
	if stdout.String() != input || stderr.String() != report {
		t.Errorf("stdout has %d of %d bytes, and stderr is %q", stdout.Len(), len(input), stderr.String())
	}
	run(strings.NewReader(input), &both, &both)
	if both.String() != input+report {
		t.Error("one writer for both streams has not received them in order")
	}
	run(nil, nil, nil)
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
