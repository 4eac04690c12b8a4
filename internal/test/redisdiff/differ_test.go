//go:build long

package redisdiff

import (
	"errors"
	"flag"
	"math"
	"testing"

	"github.com/quorate/quorate/internal/test/seeds"
	"github.com/quorate/quorate/internal/test/testkit"
)

var failuresFlag = flag.Int("failures", 1, "sequences to show that differ, at most")

// compareServers runs sequences until enough commands were sent. It fails the test with the
// shortest sequence for each difference.
func compareServers(t *testing.T, redis, ours server, r *rules) {
	t.Helper()
	sent, void, shown := 0, 0, 0
	for seed := range seeds.From(t, math.MaxUint64) {
		if seeds.Count() == 0 && sent >= testkit.Size(2000, 2000, 300_000) || shown >= *failuresFlag {
			break
		}
		s := newSequence(seed)
		sent += s.calls()
		found, err := run(redis, ours, s, r)
		if errors.Is(err, errVoid) {
			void++
			continue
		}
		if err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		if found == nil {
			continue
		}
		shown++
		shorter, found := shrink(s, found, again(redis, ours, r))
		t.Errorf("seed %d: the answers differ; again: go test -tags=long ./internal/test/redisdiff -run '^%s$' -seed=%d -seeds=1\n%vshortened from %d calls to\n%v",
			seed, t.Name(), seed, found, s.calls(), shorter)
	}
	t.Logf("%d commands, %d sequences void", sent, void)
}

func TestCompare_RedisWithItself(t *testing.T) {
	compareServers(t, startRedis(t), startRedis(t), newRules(likenesses))
}
