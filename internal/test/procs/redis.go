package procs

import (
	"net"
	"os/exec"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/test/testkit"
)

// StartRedis runs a redis-server with one database until the test ends, and returns its address. It
// skips the test in the small size, and if there is no redis-server 7.0 to compare with.
func StartRedis(t testing.TB, options ...string) (addr string) {
	t.Helper()
	testkit.Long(t)
	path := testkit.Program(t, "redis-server")
	if version, err := exec.Command(path, "--version").Output(); err != nil || !strings.Contains(string(version), " v=7.0.") {
		testkit.SkipMissing(t, "redis-server is not version 7.0: %q (%v)", version, err)
	}
	addr = testkit.FreeAddr(t)
	host, port, _ := net.SplitHostPort(addr)
	cmd := exec.Command(path, append([]string{"--bind", host, "--port", port, "--save", "", "--databases", "1", "--dir", t.TempDir()}, options...)...)
	KillWithParent(cmd)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait() // it was killed
	})
	testkit.WaitFor(t, "redis-server", func() error {
		c, err := net.Dial("tcp", addr)
		if err != nil {
			return err
		}
		return c.Close()
	})
	return addr
}
