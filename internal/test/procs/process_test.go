package procs_test

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/test/procs"
	"github.com/quorate/quorate/internal/test/testkit"
)

// roleVariable makes the test binary act as a program that fails, serves until SIGTERM, or ignores SIGTERM.
const roleVariable = "PROCS_TEST_ROLE"

func TestMain(m *testing.M) {
	role := os.Getenv(roleVariable)
	if role == "" {
		os.Exit(m.Run())
	}
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, os.Interrupt, syscall.SIGTERM)
	fmt.Fprintln(os.Stderr, "started")
	switch role {
	case "fail":
		os.Exit(3)
	case "serve":
		<-stop
	case "ignore":
		time.Sleep(2 * testkit.Timeout)
	}
}

func startAs(t *testing.T, role string) *procs.Child {
	c := procs.New(t, os.Args[0])
	c.Env = append(os.Environ(), roleVariable+"="+role)
	c.MustStart()
	awaitStarts(t, c, 1)
	return c
}

func awaitStarts(t *testing.T, c *procs.Child, n int) {
	testkit.WaitFor(t, "the start", func() error {
		if got := c.Output(); strings.Count(got, "started") != n {
			return fmt.Errorf("the output is %q", got)
		}
		return nil
	})
}

func TestProcess_KillAndRestart_KeepsTheOutput(t *testing.T) {
	c := startAs(t, "serve")
	c.MustKill()
	if err := c.Alive(); err == nil || errors.Is(err, procs.ErrExited) {
		t.Errorf("after Kill: %v", err)
	}
	c.MustStart()
	awaitStarts(t, c, 2)
	if err := errors.Join(c.Pause(), c.Alive(), c.Resume()); (err == nil) != procs.CanPause {
		t.Errorf("pause and resume: %v", err)
	}
	c.MustStopCleanly()
}

func TestProcess_Exits_ReportsCodeAndOutput(t *testing.T) {
	c := startAs(t, "fail")
	testkit.WaitFor(t, "the exit", func() error {
		if err := c.Alive(); !errors.Is(err, procs.ErrExited) || !strings.Contains(err.Error(), "started") {
			return fmt.Errorf("got %v", err)
		}
		return nil
	})
	if exit, ok := errors.AsType[*exec.ExitError](c.Wait(testkit.Timeout)); !ok || exit.ExitCode() != 3 {
		t.Errorf("got %v, want exit code 3", exit)
	}
}

func TestProcess_Stop_KillsAfterTheGracePeriod(t *testing.T) {
	c := startAs(t, "ignore")
	if c.Wait(time.Millisecond) == nil {
		t.Error("Wait succeeded while the program was running")
	}
	if err := c.Stop(time.Millisecond); err != nil || c.Alive() == nil {
		t.Errorf("the program was not stopped: %v", err)
	}
}

func TestChild_EndsWithItsTest(t *testing.T) {
	var c *procs.Child
	t.Run("owner", func(t *testing.T) { c = startAs(t, "ignore") })
	if c.Alive() == nil {
		t.Error("the program is still running")
	}
}
