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
	return StartRedisProgram(t, path, options...)
}

// StartRedisProgram is like StartRedis for the redis-server at path. It never skips the test.
func StartRedisProgram(t testing.TB, path string, options ...string) (addr string) {
	t.Helper()
	addr = testkit.FreeAddr(t)
	host, port, _ := net.SplitHostPort(addr)
	args := []string{"--bind", host, "--port", port, "--save", "", "--databases", "1", "--dir", t.TempDir()}
	Start(t, path, append(args, options...)...).WaitListening(addr)
	return addr
}
