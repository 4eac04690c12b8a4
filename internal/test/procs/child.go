package procs

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/quorate/quorate/internal/test/testkit"
)

// Child is a Process that belongs to a test. The methods that it adds fail the test instead of returning an error, so
// only the goroutine of the test may call them.
type Child struct {
	Process
	t testing.TB
}

// New returns a Child that is not running yet. It is killed when the test ends, and the end of its output is logged if
// the test has failed.
func New(t testing.TB, path string, args ...string) *Child {
	c := &Child{Process{Path: path, Args: args, Log: filepath.Join(t.TempDir(), "log")}, t}
	t.Cleanup(func() {
		if err := c.Kill(); err != nil {
			t.Error(err)
		}
		if t.Failed() {
			t.Logf("end of the output of %s:\n%s", c.name(), c.Tail())
		}
	})
	return c
}

// Start is New followed by MustStart.
func Start(t testing.TB, path string, args ...string) *Child {
	t.Helper()
	c := New(t, path, args...)
	c.MustStart()
	return c
}

// MustStart starts the program. It does not wait until the program is ready.
func (c *Child) MustStart() {
	c.t.Helper()
	must(c.t, c.Start())
}

// MustKill kills the program, if it is running, and waits until it has exited.
func (c *Child) MustKill() {
	c.t.Helper()
	must(c.t, c.Kill())
}

// MustStopCleanly calls Terminate, and expects exit code 0 within testkit.Timeout.
func (c *Child) MustStopCleanly() {
	c.t.Helper()
	must(c.t, c.Terminate())
	must(c.t, c.Wait(testkit.Timeout))
}

// Output returns everything that the program has printed, in all its runs.
func (c *Child) Output() string {
	c.t.Helper()
	printed, err := os.ReadFile(c.Log)
	must(c.t, err)
	return string(printed)
}

// WaitFor is like testkit.WaitFor, but fails immediately if the program exits.
func (c *Child) WaitFor(what string, condition func() error) {
	c.t.Helper()
	testkit.WaitFor(c.t, what, func() error {
		must(c.t, c.Alive())
		return condition()
	})
}

// WaitListening waits until the program accepts TCP connections at addr.
func (c *Child) WaitListening(addr string) {
	c.t.Helper()
	c.WaitFor(c.name()+" at "+addr, func() error { return Listening(c.t.Context(), addr) })
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
