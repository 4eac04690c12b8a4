package node_test

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/base/inner"
	"github.com/quorate/quorate/internal/replication/membership"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/node"
)

// An observer comes and goes without an operator.

func TestObserver_IsForgottenAndReturns(t *testing.T) {
	for name, absence := range map[string]struct{ leave, comeBack func(c *observed) }{
		"old directory":   {func(c *observed) { c.stop(3) }, func(c *observed) { c.start(3) }},
		"empty directory": {func(c *observed) { c.wipe(3) }, func(c *observed) { c.start(3) }},
		"cut off":         {func(c *observed) { c.isolate(3) }, func(c *observed) { c.heal() }},
	} {
		t.Run(name, func(t *testing.T) {
			inObserved(t, 3, 1, forgetsSoon, func(c *observed) {
				id := c.nodes[3].Self().ID
				absence.leave(c)
				c.keepsRoles(0, threeVoters+" n3:observer")
				time.Sleep(forgetTime - 14*time.Second)
				if got := c.roles(0); got != threeVoters {
					c.t.Fatalf("after %v the members are %s", forgetTime, got)
				}
				c.inc(0, "hits")
				absence.comeBack(c)
				c.reopen()
				c.awaitRoles(0, threeVoters+" n3:observer")
				if c.inc(3, "hits") != 2 || c.nodes[3].Self().ID == id {
					c.t.Errorf("it has missed a write, or has its old id %s", id)
				}
			})
		})
	}
}

func TestObserver_ReturnsAfterItsJoinListHasLeft(t *testing.T) {
	throughFirst := func(i int, config *node.Config) {
		forgetsSoon(i, config)
		if config.NeverVote {
			config.Join = []string{addr(0)}
		}
	}
	inObserved(t, 3, 1, throughFirst, func(c *observed) {
		c.stop(3)
		c.stop(0)
		c.awaitRoles(1, threeVoters)
		c.start(3)
		c.reopen()
	})
}

func TestObserver_ReturnsBeforeItIsForgotten(t *testing.T) {
	inObserved(t, 3, 1, nil, func(c *observed) {
		id := c.nodes[3].Self().ID
		c.startAgain(3)
		if got := c.nodes[3].Self().ID; got != id {
			c.t.Errorf("with its directory it is %s, and was %s", got, id)
		}
		c.wipe(3)
		c.start(3)
		c.ready()
		c.awaitRoles(0, threeVoters+" n3:observer")
	})
}

// A rollout may start the next instance of a name before it stops the previous one.
func TestObserver_TakesOverTheNameOfOneThatStops(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newObserved(t, 3, 2, func(i int, config *node.Config) { config.Name = host(min(i, 3)) })
		defer c.close()
		for i := range 4 {
			c.start(i)
		}
		c.ready()
		c.start(4)
		c.mustWait(4, "which answers")
		c.stop(3)
		c.ready()
		c.awaitRoles(0, threeVoters+" n3:observer")
	})
}

func TestObserver_WithTheNameOfALostVoter_ReplacesNobody(t *testing.T) {
	inObserved(t, 3, 1, nil, func(c *observed) {
		c.restartWith(3, false)
		c.wipe(2)
		c.neverVote[2] = true
		c.start(2)
		c.keepsRoles(0, "n0:voter n1:voter n2:observer n2:voter n3:standby")
	})
}

func TestObserver_ThatAnOperatorRemoves_Stops(t *testing.T) {
	inObserved(t, 3, 2, nil, func(c *observed) {
		for i, through := range map[int]int{3: 0, 4: 4} {
			leaving := c.nodes[i]
			if err := c.nodes[through].RemoveMember(c.t.Context(), host(i)); err != nil {
				c.t.Fatal(err)
			}
			c.gone(i, leaving)
		}
	})
}

func TestObserver_IsForgottenByALeaderThatNeverMetIt(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newObserved(t, 3, 1, forgetsSoon)
		defer c.close()
		for i := range 3 {
			c.start(i)
		}
		c.ready()
		c.stop(2)
		c.start(3)
		c.ready()
		c.stop(3)
		c.startAgain(0)
		c.startAgain(1)
		c.start(2)
		c.ready()
		c.makeLeader(2)
		if got := c.roles(2); got != threeVoters+" n3:observer" {
			t.Errorf("the members are %s", got)
		}
		c.awaitRoles(2, threeVoters)
	})
}

func TestObserver_AtTheLimit(t *testing.T) {
	testkit.Long(t)
	const voters = 9
	last := voters + membership.ObserversMax
	inBubble(t, func(t *testing.T) {
		c := newObserved(t, voters, membership.ObserversMax+1, nil)
		defer c.close()
		for i := range last {
			c.start(i)
		}
		c.ready()
		c.start(last)
		c.mustWait(last, "the cluster has 32 observers, its limit")
		c.stop(last - 2)
		time.Sleep(time.Second)
		c.stop(last - 1)
		c.ready()
		c.inc(last, "hits")
		roles := c.roles(0)
		if strings.Count(roles, "observer") != membership.ObserversMax || strings.Contains(roles, host(last-2)) || !strings.Contains(roles, host(last-1)) {
			t.Errorf("the observer that was away longest should have made room: %s", roles)
		}
	})
}

// More names pass through the cluster than any node remembers at a time.
func TestObserver_ManyNamesOverTime_LeaveNothingBehind(t *testing.T) {
	const observers = 4
	generation := 0
	renamed := func(i int, config *node.Config) {
		if config.ReplaceAfter = 4 * time.Second; config.NeverVote {
			config.Name = fmt.Sprint("app-", generation, "-", i)
		}
	}
	inObserved(t, 3, observers, renamed, func(c *observed) {
		for generation = 1; generation <= testkit.Size(3, 30); generation++ {
			for i := 3; i < 3+observers; i++ {
				c.wipe(i)
				c.start(i)
			}
			c.ready()
			c.inc(3, "hits")
			time.Sleep(time.Second)
		}
		time.Sleep(2*time.Minute + 10*time.Second)
		c.mustBeHealthy(0)
		for i := range c.nodes {
			file := string(must(io.ReadAll(must(c.disks[i].Open("data/members.json")))))
			if got := strings.Count(file, `"profile"`); got != len(c.nodes)-1 {
				c.t.Errorf("%s remembers %d others", host(i), got)
			}
		}
	})
}

func TestObserver_IsNotOfferedToClients(t *testing.T) {
	inObserved(t, 3, 1, func(i int, config *node.Config) { config.RESP = addrOf(i, 7301) }, func(c *observed) {
		if got := slices.Sorted(slices.Values(inner.Of(c.nodes[3]).RESPAddrs())); !slices.Equal(got, []string{"n0:7301", "n1:7301", "n2:7301"}) {
			c.t.Errorf("the addresses are %v", got)
		}
	})
}
