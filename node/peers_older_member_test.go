package node_test

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/level"
	"github.com/quorate/quorate/internal/sys/platform"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/node"
)

// The highest levels of two pretended releases that are too old for a rolling upgrade. Only the second one could read the log of
// this release.
const olderLevel, sameFormats = level.WrittenMin - 1, level.PreviousMax - 1

// mixed is a cluster whose nodes run this release or an older one. Each has the voters in Config.Join.
type mixed struct {
	*observed
	levelMax []int
	// older is the highest level of the older release.
	older int
	// log has the lines of all nodes.
	log testkit.Buffer
}

// inMixed is inMixedWith for both older releases.
func inMixed(t *testing.T, voters, observers int, f func(c *mixed)) {
	for _, older := range []int{olderLevel, sameFormats} {
		t.Run(fmt.Sprint("level", older), func(t *testing.T) { inMixedWith(t, older, voters, observers, f) })
	}
}

// inMixedWith runs f in a bubble, with nodes that have not started yet. The nodes after the voters are observers.
func inMixedWith(t *testing.T, older, voters, observers int, f func(c *mixed)) {
	t.Helper()
	inBubble(t, func(t *testing.T) {
		c := &mixed{levelMax: make([]int, voters+observers), older: older}
		c.observed = newObserved(t, voters, observers, func(i int, config *node.Config) {
			platform.Of(config).LevelMax = c.levelMax[i]
			config.Log = slog.New(slog.NewTextHandler(&c.log, nil))
		})
		defer c.close()
		f(c)
	})
}

// run starts nodes with the release that supports a level.
func (c *mixed) run(levelMax int, nodes ...int) {
	c.t.Helper()
	for _, i := range nodes {
		c.levelMax[i] = levelMax
		c.start(i)
	}
}

// formOlder forms a cluster of the older release, whose counter hits is 1 on every node.
func (c *mixed) formOlder(nodes ...int) {
	c.t.Helper()
	c.run(c.older, nodes...)
	c.ready()
	c.inc(nodes[0], "hits")
	c.converged()
}

// awaitStop returns the error with which a node stops permanently.
func (c *mixed) awaitStop(i int) error {
	c.t.Helper()
	select {
	case <-c.nodes[i].Done():
	case <-time.After(time.Minute):
		c.t.Fatalf("node %d still runs: %+v", i, c.nodes[i].Status(c.t.Context()))
	}
	err := c.nodes[i].Err()
	c.nodes[i] = nil
	if !errors.Is(err, node.ErrPermanent) {
		c.t.Errorf("a restart of node %d would follow after: %v", i, err)
	}
	return err
}

// mustStopBeside checks that a node stops, names one of some older nodes, and has not raised its level.
func (c *mixed) mustStopBeside(i int, older ...int) {
	c.t.Helper()
	text := fmt.Sprint(c.awaitStop(i))
	isNamed := func(other int) bool { return strings.Contains(text, host(other)+" at "+addr(other)) }
	if !slices.ContainsFunc(older, isNamed) || !strings.Contains(text, "upgrade to v0.7.0 first, or stop all nodes and upgrade them together") {
		c.t.Errorf("node %d has stopped with: %s", i, text)
	}
	if saved := readFile(c.t, c.disks[i], "data/node.json"); strings.Contains(saved, fmt.Sprintf(`"version": %d`, c.older+1)) {
		c.t.Errorf("node %d has raised its level: %s", i, saved)
	}
}

// describe returns the leader, the term, the level and the members, as a node sees them.
func (c *mixed) describe(i int) string {
	s := c.nodes[i].Status(c.t.Context())
	var members []string
	for _, m := range s.Members {
		members = append(members, fmt.Sprint(m.ID, " ", m.Voter))
	}
	return fmt.Sprintf("leader %s, term %d, level %d, members %q", s.Leader, s.Term, s.Level, members)
}

// mustServe checks that all running nodes are at a level, and have the counter hits.
func (c *mixed) mustServe(wantLevel int, hits int64) {
	c.t.Helper()
	c.ready()
	for i, n := range c.nodes {
		if n == nil {
			continue
		}
		if got, at := c.read(i, "hits"), n.Status(c.t.Context()).Level; got != hits || at != wantLevel {
			c.t.Errorf("node %d has %d hits at level %d, want %d at level %d", i, got, at, hits, wantLevel)
		}
	}
}

func TestOlderMember_RollingUpgrade_StopsTheNewNodeAndChangesNothing(t *testing.T) {
	for _, role := range []string{"follower", "observer"} {
		t.Run(role, func(t *testing.T) {
			inMixed(t, 3, 1, func(c *mixed) {
				c.formOlder(0, 1, 2, 3)
				leader, upgraded := c.leader(), 3
				if role == "follower" {
					upgraded = (leader + 1) % 3
				}
				before := c.describe(leader)
				c.stop(upgraded)
				c.run(level.Max, upgraded)
				c.mustStopBeside(upgraded, 0, 1, 2, 3)
				c.run(c.older, upgraded)
				c.mustServe(c.older, 1)
				if after := c.describe(leader); after != before {
					c.t.Errorf("the cluster has changed from %s to %s", before, after)
				}
			})
		})
	}
}

func TestOlderMember_ThatIsAnObserver_StopsANewVoter(t *testing.T) {
	inMixedWith(t, olderLevel, 1, 1, func(c *mixed) {
		c.formOlder(0, 1)
		c.stop(0)
		c.run(level.Max, 0)
		c.mustStopBeside(0, 1)
		c.run(c.older, 0)
		c.mustServe(c.older, 1)
	})
}

// The new node has the longest log, so only it could be elected with the older member.
func TestOlderMember_ThatAppearsLater_ElectsNoNewNode(t *testing.T) {
	for delay := time.Duration(0); delay < time.Second; delay += 125 * time.Millisecond {
		inMixed(t, 3, 0, func(c *mixed) {
			c.formOlder(0, 1, 2)
			c.stop(1)
			c.ready()
			c.inc(0, "hits")
			c.converged()
			c.close()
			c.isolate(0)
			c.run(level.Max, 0)
			c.run(c.older, 1)
			time.Sleep(10*time.Second + delay)
			term := c.nodes[1].Status(c.t.Context()).Term
			c.heal()
			c.mustStopBeside(0, 1)
			if now := c.nodes[1].Status(c.t.Context()).Term; now != term {
				c.t.Errorf("after %v, the term has risen from %d to %d", delay, term, now)
			}
			c.run(c.older, 0, 2)
			c.mustServe(c.older, 2)
		})
	}
}

func TestOlderMember_ThatLeads_IsNotFollowed(t *testing.T) {
	inMixed(t, 3, 0, func(c *mixed) {
		c.formOlder(0, 1, 2)
		leader := c.leader()
		upgraded := (leader + 1) % 3
		before := c.describe(leader)
		c.stop(upgraded)
		c.isolate(upgraded)
		c.run(level.Max, upgraded)
		c.inc(leader, "hits")
		time.Sleep(10 * time.Second)
		n := c.nodes[upgraded]
		applied := n.Status(c.t.Context()).AppliedIndex
		c.heal()
		c.mustStopBeside(upgraded, 0, 1, 2)
		if now := n.Status(c.t.Context()).AppliedIndex; now != applied {
			c.t.Errorf("the new node has applied the entries %d to %d", applied+1, now)
		}
		c.run(c.older, upgraded)
		c.mustServe(c.older, 2)
		if after := c.describe(leader); after != before {
			c.t.Errorf("the cluster has changed from %s to %s", before, after)
		}
	})
}

// What a member has reported before a restart says nothing about the release that it runs afterwards.
func TestOlderMember_ThatWasRolledBack_ElectsNoNewNode(t *testing.T) {
	inMixed(t, 5, 0, func(c *mixed) {
		c.formOlder(0, 1, 2, 3, 4)
		c.close()
		c.run(level.Max, 0)
		for _, i := range []int{1, 2} {
			c.run(level.Max, i)
			time.Sleep(5 * time.Second)
			c.stop(i)
		}
		c.isolate(0)
		c.run(c.older, 1, 2)
		time.Sleep(10 * time.Second)
		term := c.nodes[1].Status(c.t.Context()).Term
		c.heal()
		c.mustStopBeside(0, 1, 2)
		if now := c.nodes[1].Status(c.t.Context()).Term; now != term {
			c.t.Errorf("the term has risen from %d to %d", term, now)
		}
		c.run(c.older, 0)
		c.mustServe(c.older, 1)
	})
}

func TestOlderMember_EmptyNewNode_DoesNotJoin(t *testing.T) {
	for _, neverVote := range []bool{false, true} {
		inMixed(t, 3, 1, func(c *mixed) {
			c.formOlder(0, 1, 2)
			before := c.describe(0)
			c.neverVote[3] = neverVote
			c.run(level.Max, 3)
			c.mustStopBeside(3, 0, 1, 2)
			if after := c.describe(0); after != before {
				c.t.Errorf("the cluster has changed from %s to %s", before, after)
			}
			c.run(c.older, 3)
			c.mustServe(c.older, 1)
		})
	}
}

func TestOlderMember_EmptyNodes_FormNoCluster(t *testing.T) {
	inMixed(t, 3, 0, func(c *mixed) {
		c.run(c.older, 0, 1)
		c.run(level.Max, 2)
		c.wantInitError(2, quorate.CodeFailed, "run this release on all first nodes")
		time.Sleep(10 * time.Second)
		if formed := c.nodes[0].Cluster() + c.nodes[1].Cluster(); formed != "" {
			c.t.Errorf("the older nodes have formed cluster %s", formed)
		}
		c.stop(2)
		c.run(c.older, 2)
		c.ready()
		c.mustServe(c.older, 0)
	})
}

func TestOlderMember_EmptyOlderNode_IsRefusedByANewCluster(t *testing.T) {
	inMixed(t, 3, 0, func(c *mixed) {
		c.run(level.Max, 0, 1, 2)
		c.ready()
		c.inc(0, "hits")
		c.stop(2)
		c.ready()
		before := c.describe(0)
		c.disks[2] = vfs.NewMem()
		c.run(c.older, 2)
		if err := c.awaitStop(2); !errors.Is(err, level.ErrNewer) {
			c.t.Errorf("the older node has stopped with: %v", err)
		}
		c.mustServe(level.Max, 1)
		if after := c.describe(0); after != before {
			c.t.Errorf("the cluster has changed from %s to %s", before, after)
		}
	})
}

// Three of five voters are upgraded while all are stopped. The last voter is forgotten, and answers without getting the log.
func TestOlderMember_AfterTheLevelWasRaised_StopsNobody(t *testing.T) {
	inMixedWith(t, olderLevel, 5, 1, func(c *mixed) {
		c.formOlder(0, 1, 2, 3, 4)
		c.close()
		c.run(level.Max, 0, 1, 2)
		c.mustServe(level.WrittenMin, 1)
		c.stop(1)
		c.stop(2)
		time.Sleep(5 * time.Second) // node 0 no longer leads
		c.run(c.older, 4)
		time.Sleep(10 * time.Second)
		if count := strings.Count(c.log.String(), `cannot follow a leader of this release: upgrade it"`); count != 1 {
			c.t.Errorf("the log names the older member %d times, want once:\n%s", count, c.log.String())
		}

		c.stop(0)
		c.run(level.Max, 0) // with only the older member beside it
		time.Sleep(10 * time.Second)
		for other := range 4 {
			c.net.Cut(host(4), host(other))
		}
		c.net.Heal(host(4), host(3))
		c.run(level.Max, 3) // it was away when the level was raised
		time.Sleep(10 * time.Second)
		c.run(level.Max, 1, 2, 5) // the last one is empty
		older := c.nodes[4]
		c.nodes[4] = nil
		c.mustServe(level.WrittenMin, 1)

		c.nodes[4] = older
		c.heal()
		c.mustLeaveOut(4)
	})
}

// mustLeaveOut checks that an older member gets no write, and catches up once it is upgraded.
func (c *mixed) mustLeaveOut(older int) {
	c.t.Helper()
	applied := c.nodes[older].Status(c.t.Context()).AppliedIndex
	c.inc(0, "hits")
	time.Sleep(10 * time.Second)
	if s := c.nodes[older].Status(c.t.Context()); s.AppliedIndex != applied || s.Leader != "" {
		c.t.Errorf("the older member follows %q, and has applied the entries %d to %d", s.Leader, applied+1, s.AppliedIndex)
	}
	c.stop(older)
	c.run(level.Max, older)
	c.mustServe(level.WrittenMin, 2)
}

// The cluster is upgraded with all nodes stopped, and one voter returns with its old release.
func TestOlderMember_ThatWasForgotten_IsLeftOut(t *testing.T) {
	inMixed(t, 3, 0, func(c *mixed) {
		c.formOlder(0, 1, 2)
		c.close()
		c.run(level.Max, 0, 1)
		c.mustServe(level.WrittenMin, 1)
		c.run(c.older, 2)
		c.stop(1)
		c.run(level.Max, 1)
		time.Sleep(10 * time.Second)
		c.mustLeaveOut(2)
	})
}

func TestOlderMember_OfAnotherCluster_StopsNobody(t *testing.T) {
	inMixed(t, 3, 0, func(c *mixed) {
		c.formOlder(0, 1, 2)
		c.close()
		c.disks[2], c.levelMax[2] = vfs.NewMem(), c.older
		config := c.config(2)
		config.Join, config.Alone = nil, true
		stranger, err := node.Open(c.t.Context(), c.service, config)
		if err != nil {
			c.t.Fatal(err)
		}
		defer stranger.Close(c.t.Context())
		c.run(level.Max, 0)
		time.Sleep(10 * time.Second)
		c.run(level.Max, 1)
		c.mustServe(level.WrittenMin, 1)
	})
}

// An older member passes profiles on without the fields that its release does not know.
func TestOlderMember_ChangesNoProfile(t *testing.T) {
	withLiar(t, func(l *liar, c *cluster, ids []string) {
		relayed := []map[string]any{{"node": ids[2], "start": 1, "peer": addr(2), "name": "changed"}}
		for _, levelMax := range []int{olderLevel, sameFormats, level.Max} {
			l.levelMax = levelMax
			if err := l.say(ids[1], map[string]any{"start": 1, "peer": addr(1), "profiles": relayed}); err != nil {
				l.Fatal(err)
			}
			changed := slices.ContainsFunc(c.nodes[0].Members(), func(m node.Member) bool { return m.Name == "changed" })
			if changed != (levelMax == level.Max) {
				l.Errorf("after a message of a release with level %d, the members are %+v", levelMax, c.nodes[0].Members())
			}
		}
	})
}
