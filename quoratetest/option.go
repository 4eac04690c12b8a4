package quoratetest

import (
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/text/notation"
)

// Option configures CheckLinearizable.
type Option func(*settings)

// settings is what the options set.
type settings struct {
	seed      uint64
	span      time.Duration
	callers   int
	nodes     int
	observers int
	// choseObservers is set if observers comes from an option.
	choseObservers bool
	// upgrades is set if each round begins with the release old.
	upgrades bool
	old      *quorate.Service
}

// With the defaults a check takes a few seconds, which suits a plain `go test`.
const (
	spanDefault    = 3 * time.Second
	callersDefault = 4
	nodesDefault   = 3
)

// Seed sets the seed of all random choices. The default is 1, so that runs are repeatable. 0
// picks a random seed. The environment variable QUORATETEST_SEED overrides it.
func Seed(seed uint64) Option { return func(e *settings) { e.seed = seed } }

// For sets how long CheckLinearizable runs, in real time. The default is 3 s. The environment
// variable QUORATETEST_FOR, such as 60s, overrides it.
func For(span time.Duration) Option { return func(e *settings) { e.span = span } }

// Callers sets how many goroutines make calls at the same time. The default is 4. The time to check the
// answers grows steeply with it: with ten callers on one part of the state, the check may not finish.
func Callers(count int) Option { return func(e *settings) { e.callers = count } }

// Members sets the number of nodes in the cluster. The default is 3.
func Members(count int) Option { return func(e *settings) { e.nodes = count } }

// Observers adds nodes that never vote to the cluster; see Cluster.AddObserver. They get calls and faults like the other
// nodes. The default is 0, and 1 with UpgradeFrom.
func Observers(count int) Option {
	return func(e *settings) {
		e.observers = count
		e.choseObservers = true
	}
}

// Environment variables that override options.
const (
	seedVariable = "QUORATETEST_SEED"
	forVariable  = "QUORATETEST_FOR"
)

func settingsOf(t testing.TB, options []Option) settings {
	t.Helper()
	e := settings{seed: 1, span: spanDefault, callers: callersDefault, nodes: nodesDefault}
	for _, option := range options {
		option(&e)
	}
	if e.upgrades && !e.choseObservers {
		e.observers = 1
	}
	if text := os.Getenv(seedVariable); text != "" {
		seed, err := notation.Uint(text)
		if err != nil {
			t.Fatalf("%s: %v", seedVariable, err)
		}
		e.seed = seed
	}
	if text := os.Getenv(forVariable); text != "" {
		span, err := notation.Duration(text)
		if err != nil {
			t.Fatalf("%s: %v", forVariable, err)
		}
		e.span = span
	}
	if e.seed == 0 {
		e.seed = rand.Uint64()>>16 + 1
	}
	return e
}

// rerunHint returns the command that repeats a seed.
func rerunHint(t testing.TB, seed uint64) string {
	return fmt.Sprintf("seed %d; repeat it with: %s=%d go test -run '%s' -count=1", seed, seedVariable, seed, runPattern(t))
}

// runPattern returns the value of the flag -run that selects a test.
func runPattern(t testing.TB) string {
	return "^" + strings.ReplaceAll(regexp.QuoteMeta(t.Name()), "/", "$/^") + "$"
}

// newRand returns the random numbers of one part of a check. They do not depend on what other parts
// draw.
func newRand(seed uint64, part string) *rand.Rand {
	h := fnv.New64a()
	_, _ = h.Write([]byte(part)) // a Hash never fails to write
	return rand.New(rand.NewPCG(seed, h.Sum64()))
}
