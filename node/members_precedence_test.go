package node_test

import (
	"context"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/node"
)

func replacesSoon(config *node.Config) { config.ReplaceAfter = 8 * time.Second }

// openAnew starts a node, also if it first has to set its data aside.
func (c *cluster) openAnew(i int) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Minute)
	defer cancel()
	n, err := node.Open(ctx, c.service, c.config(i))
	if err != nil {
		c.t.Fatalf("open node %d: %v", i, err)
	}
	c.nodes[i] = n
}

// mustStand checks what the leader says of the claim of a member to a vote.
func (c *cluster) mustStand(i int, voteDue, wasRemoved bool) {
	c.t.Helper()
	members := c.nodes[c.follower()].Status(c.t.Context()).Members
	m := members[slices.IndexFunc(members, func(m node.Member) bool { return m.Name == host(i) })]
	if m.VoteDue != voteDue || m.WasRemoved != wasRemoved {
		c.t.Errorf("%s has VoteDue %v and WasRemoved %v", m.Name, m.VoteDue, m.WasRemoved)
	}
}

func TestVoters_AfterAnAbsence_ListedNodeGetsItsVoteBack(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startScaled(t, 3, 4, node.InitOptions{}, replacesSoon)
		defer c.close()
		c.stop(1)
		c.voters(3, 0)
		noError(t, c.nodes[0].MakeLeader(t.Context(), host(3))) // so that the swap needs a handover
		c.openAnew(1)
		c.mustStand(1, true, false)
		time.Sleep(6 * time.Second)
		c.mustVote(3, "n0 n1 n2")
		c.stop(3)
		c.inc(1, "hits")
	})
}

func TestVoters_FlappingNode_WaitsForItsVote(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startScaled(t, 3, 4, node.InitOptions{}, replacesSoon)
		defer c.close()
		noError(t, c.nodes[0].MakeLeader(t.Context(), host(0)))
		for _, voters := range []string{"n0 n1 n2", "n0 n2 n3", "n0 n2 n3"} {
			c.stop(1)
			c.voters(3, 0)
			c.openAnew(1)
			time.Sleep(6 * time.Second)
			c.mustVote(3, voters)
		}
		c.mustStand(1, false, false)
		c.setVoters(0, 3)
		c.mustVote(3, "n0 n1 n2")
	})
}

func TestVoters_AfterRecovery_ReturnToTheListedNodes(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startScaled(t, 3, 5, node.InitOptions{}, nil)
		defer c.close()
		c.converged()
		loseDisk(c, 1)
		loseDisk(c, 2)
		time.Sleep(3 * time.Second)
		c.recover(0)
		if stopped := c.restart(); len(stopped) > 0 {
			t.Fatal(stopped)
		}
		c.voters(3, 0)
		c.start(2)
		c.start(1)
		c.ready()
		time.Sleep(10 * time.Second)
		c.mustVote(3, "n0 n1 n2")
	})
}

// The list has other names of the nodes than those that they advertise, and is not in the order of their names.
func TestVoters_FollowTheOrderOfAListOfAliases(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startScaled(t, 3, 5, node.InitOptions{}, nil)
		defer c.close()
		c.change = func(i int, config *node.Config) {
			config.Name, config.Join = host(i), []string{"also-" + addr(4), "also-" + addr(0), "also-" + addr(3), "also-" + addr(1)}
			dial := config.Dial
			config.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
				return dial(ctx, strings.TrimPrefix(addr, "also-"))
			}
		}
		for i := range c.nodes {
			c.startAgain(i)
		}
		time.Sleep(10 * time.Second)
		c.mustVote(3, "n0 n3 n4")
	})
}

func TestVoters_RemovedNodeThatReturns_ComesLast(t *testing.T) {
	for _, losesDisk := range []bool{false, true} {
		inBubble(t, func(t *testing.T) {
			c := startScaled(t, 3, 4, node.InitOptions{}, nil)
			defer c.close()
			noError(t, c.nodes[1].RemoveMember(t.Context(), host(0)))
			c.gone(0, c.nodes[0])
			if losesDisk {
				c.disks[0] = vfs.NewMem()
			}
			c.close() // the next leader has only the state
			for i := range c.nodes {
				c.start(i)
			}
			c.ready()
			time.Sleep(time.Minute)
			c.mustVote(3, "n1 n2 n3")
			c.mustStand(0, false, true)
			c.setVoters(1, 4)
			c.setVoters(1, 3)
			c.mustVote(3, "n1 n2 n3")

			// The operator wants the node after all.
			c.setVoters(1, 4)
			noError(t, c.nodes[1].MakeLeader(t.Context(), host(0)))
			c.setVoters(1, 3)
			c.mustVote(3, "n0 n1 n2")
		})
	}
}

func TestVoters_RemovedPredecessor_DoesNotCountAgainstItsSuccessor(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startScaled(t, 3, 4, node.InitOptions{}, nil)
		defer c.close()
		noError(t, c.nodes[0].MakeLeader(t.Context(), host(0)))
		lost := c.nodes[1].Self().ID
		loseDisk(c, 1)
		c.start(1)
		for c.nodes[1].Cluster() == "" {
			time.Sleep(10 * time.Millisecond)
		}
		noError(t, c.nodes[0].RemoveMember(t.Context(), lost))
		time.Sleep(10 * time.Second)
		c.mustVote(3, "n0 n1 n2")
	})
}

// As after a recovery from the observer of a single voter.
func TestVoters_SetVoters_WaitsForAnObserverThatStillVotes(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		neverVotes := false
		c := startScaled(t, 2, 2, node.InitOptions{}, func(config *node.Config) { config.NeverVote = neverVotes && config.Name == host(1) })
		defer c.close()
		neverVotes = true
		c.stop(0)
		c.stop(1)
		c.start(1)
		c.start(0)
		c.ready()
		c.setVoters(0, 1)
		c.stop(1)
		c.inc(0, "hits")
	})
}

func TestVoters_DisksAreReplacedAsSoonAsEachNodeIsReady(t *testing.T) {
	for _, voters := range []int{3, 4} {
		inBubble(t, func(t *testing.T) {
			c := startScaled(t, voters, 5, node.InitOptions{}, nil)
			defer c.close()
			for i := range c.nodes {
				c.inc(i, "hits")
				loseDisk(c, i)
				c.start(i)
				for c.nodes[i].Health() != nil {
					time.Sleep(time.Millisecond)
				}
				if s := c.nodes[i].Status(t.Context()); c.nodes[i].Self().Voter != (i < voters) || slices.ContainsFunc(s.Members, func(m node.Member) bool { return m.Voter && !m.Reached }) {
					t.Fatalf("%s is ready: %s", host(i), describe(i, s))
				}
			}
		})
	}
}

func TestJoin_ForgottenStandby_ReturnsAlthoughItsListLeadsNowhere(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startScaled(t, 3, 5, node.InitOptions{}, func(config *node.Config) {
			replacesSoon(config)
			if config.Name == host(4) {
				config.Join = config.Join[:1]
			}
		})
		defer c.close()
		noError(t, c.nodes[1].RemoveMember(t.Context(), host(0)))
		c.gone(0, c.nodes[0])
		c.stop(4)
		c.voters(3, 0)
		c.openAnew(4)
		c.voters(3, 1)
	})
}
