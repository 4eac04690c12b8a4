//go:build long || race

package respapi_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/test/sample/pile"
	"github.com/quorate/quorate/quoratetest"
	"github.com/quorate/quorate/respapi"
)

func TestQuorateWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := quoratetest.NewCluster(t, pile.Service, 3)
		follower := cluster.Follower()
		r := serveOn(t, follower.Node(), respapi.Table{})
		start := func(lines ...string) *talker {
			c := r.dial("worker")
			c.send(lines...)
			time.Sleep(time.Second)
			return c
		}
		mustRead := func(c *talker, prefixes ...string) {
			t.Helper()
			for _, want := range prefixes {
				if got := show(c.read()); !strings.Contains(got, want) {
					t.Errorf("answered %s, want %s", got, want)
				}
			}
		}

		_ = start("QUORATE WAIT 30000 TAKE p", "TAKE p").Close() // neither takes anything
		first := start("PING", "ONCE a QUORATE WAIT 30000 TAKE p", "PING")
		mustRead(first, "PONG") // replies before the wait are not held back
		second := start("quorate wait 30000 once b take p")
		mustRead(start("PUSH p one two three"), ":3")
		mustRead(first, "one", "PONG")
		mustRead(second, "two")
		mustRead(start("ONCE a QUORATE WAIT 30000 TAKE p", "QUORATE WAIT 30000 PEEK p"), "one", "three")

		mustRead(start("QUORATE WAIT 2000 TAKE q", "TAKE q"), "the pile is empty", "the pile is empty")
		mustRead(start("QUORATE WAIT 0 TAKE q", "QUORATE WAIT 1200001 TAKE q", "QUORATE WAIT 5", "QUORATE WAIT 5 PING", "QUORATE WAIT 5 QUORATE WAIT 5 TAKE q",
			"QUORATE WAIT 5 QUORATE WAIT", "QUORATE EXECUTE-WAITING 1 x 1 1", "MULTI", "QUORATE WAIT 5 TAKE q", "EXEC"),
			"from 1 to 1200000", "from 1 to 1200000", "wrong number", "single call", "twice",
			"wrong number", "invalid calls", "OK", "outside of a transaction", "EXECABORT")

		// A node without a leader lets its client go.
		stranded := start("QUORATE WAIT 600000 PEEK q")
		cluster.Cut(follower)
		mustRead(stranded, "-TRYAGAIN")
	})
}
