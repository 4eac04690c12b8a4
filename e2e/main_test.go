package e2e

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/redis/go-redis/v9/logging"

	"github.com/quorate/quorate/internal/test/testkit"
)

var redisFlag = flag.String("redis", "redis-server", "the redis-server 7.0 on which the tests must pass too")

// count returns the number of operations of a test. These tests have no small size.
func count(full, soak int) int { return testkit.Size(full, full, soak) }

// binary is the program under test, built once.
var binary string

func TestMain(m *testing.M) {
	flag.Parse()
	os.Exit(run(m))
}

func run(m *testing.M) int {
	testkit.IsolateFromAWS()
	logging.Disable() // it prints each dial that fails, and nodes are killed here
	dir, err := os.MkdirTemp("", "e2e")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer os.RemoveAll(dir)
	binary = filepath.Join(dir, "quorate")
	if runtime.GOOS == "windows" {
		binary += ".exe"
	}
	build := exec.Command("go", "build", "-o", binary, "./cmd/quorate")
	build.Dir = ".." // the module of the program, with the versions it is built with
	if out, err := build.CombinedOutput(); err != nil {
		fmt.Fprintf(os.Stderr, "build the binary: %v\n%s", err, out)
		return 1
	}
	return m.Run()
}
