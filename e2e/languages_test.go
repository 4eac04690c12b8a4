//go:build unix

package e2e

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/quorate/quorate/internal/test/procs"
	"github.com/quorate/quorate/internal/test/testkit"
)

// buildTickets returns the program of examples/tickets. It skips the test below the soak size.
func buildTickets(t *testing.T) string {
	if !testkit.Soaking() {
		t.Skip("it needs Python, Node.js and Java: run .ci/run languages jedis")
	}
	return procs.MustBuild(t, "..", "./examples/tickets")
}

// takeInGo takes a ticket with the command line, which is independent of the programs under test.
func takeInGo(t *testing.T, c *cluster, queue string, flags ...string) int64 {
	t.Helper()
	printed, err := output(t, ".", c.nodes[0].Path, append([]string{"take", queue, "--addr", strings.Join(c.resp, ",")}, flags...)...)
	must(t, err)
	ticket, err := strconv.ParseInt(strings.TrimSpace(printed), 10, 64)
	must(t, err)
	return ticket
}

// TestLanguages_Failover lets each program of docs/build/languages.md take tickets without a pause, while each node in turn is
// killed or paused, and while all are down. The program must continue without that node, and get 1, 2, 3 and so on.
func TestLanguages_Failover(t *testing.T) {
	tickets := buildTickets(t)
	for _, program := range ticketClients() {
		t.Run(program.name, func(t *testing.T) {
			t.Parallel()
			c := startClusterOf(t, tickets, directly)
			calls := startCalls(t, program.start(t, program.addrs(c)))
			calls.await("all nodes")
			forEachNode(c, func(i int, role string) {
				c.nodes[i].MustKill()
				calls.await("a killed " + role)
				c.nodes[i].MustStart()
			})
			forEachNode(c, func(i int, role string) {
				must(t, c.nodes[i].Pause())
				calls.await("a paused " + role)
				must(t, c.nodes[i].Resume())
			})
			for _, node := range c.nodes {
				node.MustKill()
			}
			for _, node := range c.nodes {
				node.MustStart()
			}
			calls.await("a restart of all nodes")
			last := calls.stop()
			if next := takeInGo(t, c, "visa"); next != last+1 {
				t.Errorf("the program got %d tickets, and the next one is %d", last, next)
			}
			t.Logf("%d tickets", last)
		})
	}
}

// TestLanguages_StaleNodes starts each program for the Redis protocol while a node is down, so that the cluster does not name it.
// After that node is back, the program's own node restarts, and the only other one that it was told of is paused.
func TestLanguages_StaleNodes(t *testing.T) {
	tickets := buildTickets(t)
	for _, program := range slices.DeleteFunc(ticketClients(), func(p ticketClient) bool { return !p.redis }) {
		t.Run(program.name, func(t *testing.T) {
			t.Parallel()
			c := startClusterOf(t, tickets, directly)
			ask := func(i int, words ...string) string {
				printed, err := output(t, ".", testkit.Program(t, "redis-cli"), append([]string{"-u", "redis://" + c.resp[i]}, words...)...)
				must(t, err)
				return printed
			}
			c.nodes[2].MustKill()
			waitFor(t, testkit.Timeout, "the others mark the node as failed", func() error {
				if nodes := ask(0, "CLUSTER", "NODES") + ask(1, "CLUSTER", "NODES"); strings.Count(nodes, ",fail") != 2 {
					return errors.New(nodes)
				}
				return nil
			})
			calls := startCalls(t, program.start(t, program.addrs(c)))
			calls.await("two nodes")
			c.nodes[2].MustStart()
			c.waitReady(2)
			clients := ask(0, "CLIENT", "LIST")
			own := slices.IndexFunc(c.resp[:2], func(addr string) bool {
				return regexp.MustCompile(` laddr=` + regexp.QuoteMeta(addr) + ` .* cmd=(once|take)`).MatchString(clients)
			})
			if own < 0 {
				t.Fatalf("the program calls neither of the two nodes:\n%s", clients)
			}
			must(t, c.nodes[1-own].Pause())
			c.nodes[own].MustKill()
			c.nodes[own].MustStart()
			calls.await("a restart of its node, and a paused one")
			must(t, c.nodes[1-own].Resume())
			calls.stop()
		})
	}
}

// forEachNode calls fail for the leader, for a follower and for the remaining node, each time with all nodes ready.
func forEachNode(c *cluster, fail func(i int, role string)) {
	remaining := []int{0, 1, 2}
	for len(remaining) > 0 {
		for i := range c.nodes {
			c.waitReady(i)
		}
		leader := c.leader()
		victim, role := remaining[0], "follower"
		switch {
		case len(remaining) == clusterSize, len(remaining) == 1 && victim == leader:
			victim, role = leader, "leader"
		case victim == leader:
			victim = remaining[1]
		}
		fail(victim, role)
		remaining = slices.DeleteFunc(remaining, func(i int) bool { return i == victim })
	}
}

// calls takes tickets of the queue visa, one after another, and checks that each follows the one before.
type calls struct {
	t       *testing.T
	last    atomic.Int64
	stopped atomic.Bool
	running sync.WaitGroup
}

func startCalls(t *testing.T, k *taker) *calls {
	c := &calls{t: t}
	c.running.Go(func() {
		for !c.stopped.Load() {
			want := c.last.Load() + 1
			if got, err := k.take("visa"); got != want {
				t.Errorf("got ticket %d, want %d: %v", got, want, err)
				return
			}
			c.last.Store(want)
		}
	})
	t.Cleanup(func() { c.stop() })
	return c
}

// await waits for more tickets than can have been in flight.
func (c *calls) await(when string) {
	c.t.Helper()
	want := c.last.Load() + 20
	waitFor(c.t, 2*testkit.Timeout, "calls succeed with "+when, func() error {
		if c.t.Failed() {
			c.t.Fatalf("the program failed with %s", when)
		}
		if last := c.last.Load(); last < want {
			return fmt.Errorf("ticket %d of %d", last, want)
		}
		return nil
	})
}

// stop waits for the call in progress, and returns the last ticket.
func (c *calls) stop() int64 {
	c.stopped.Store(true)
	c.running.Wait()
	return c.last.Load()
}
