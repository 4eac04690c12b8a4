package e2e

import (
	"flag"
	"os"
	"testing"

	"github.com/redis/go-redis/v9/logging"

	"github.com/quorate/quorate/internal/test/procs"
	"github.com/quorate/quorate/internal/test/testkit"
)

var redisFlag = flag.String("redis", "redis-server", "the redis-server 7.0 on which the tests must pass too")

// count returns the number of operations of a test. These tests have no small size.
func count(full, soak int) int { return testkit.Size(full, full, soak) }

// binary is the program under test, built once.
var binary string

func TestMain(m *testing.M) {
	flag.Parse()
	testkit.IsolateFromAWS()
	logging.Disable() // it prints each dial that fails, and nodes are killed here
	// The program is built in its own module, with the dependencies that users get.
	os.Exit(procs.RunWithQuorate(m, "..", &binary))
}
