package node_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/level"
	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/internal/sys/platform"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
)

// What an observer does, and what it never does.

func TestObserver_ScalingInKeepsTheMajority(t *testing.T) {
	inObserved(t, 3, 4, nil, func(c *observed) {
		c.keepsRoles(0, "n0:voter n1:voter n2:voter n3:observer n4:observer n5:observer n6:observer")
		term := c.nodes[0].Status(c.t.Context()).Term
		for i := 3; i < 7; i++ {
			if got := c.inc(i, "hits"); got != int64(i-2) {
				c.t.Errorf("the counter is %d, want %d", got, i-2)
			}
			c.isolate(i)
		}
		time.Sleep(10 * time.Second)
		c.inc(0, "hits")
		status := c.nodes[0].Status(c.t.Context())
		if status.Term != term || status.Tolerance() != 1 || len(status.Attention) > 0 {
			c.t.Errorf("term %d after %d, %s, attention %v", status.Term, term, status.Summary, status.Attention)
		}
	})
}

func TestObserver_ServesLikeAnyMember(t *testing.T) {
	inObserved(t, 3, 1, nil, func(c *observed) {
		ctx, leader := c.t.Context(), c.leader()
		next, stop := nextKeys(ctx, c.nodes[3], c.revision(3))
		defer stop()
		began := time.Now()
		c.inc(leader, "hits")
		if got := next(); got != "hits" || time.Since(began) > time.Millisecond {
			c.t.Errorf("the watch reports %q after %v", got, time.Since(began))
		}
		c.net.Delay(host(leader), host(3), func() time.Duration { return 100 * time.Millisecond })
		for range 5 {
			if want, got := c.inc(leader, "hits"), c.read(3, "hits"); got != want {
				c.t.Errorf("it reads %d after the write of %d", got, want)
			}
		}
		time.AfterFunc(50*time.Millisecond, func() { c.net.Break(host(leader), host(3)) }) // the reply is lost
		if got := c.inc(3, "hits"); got != 7 || c.read(leader, "hits") != 7 {
			c.t.Errorf("a write through it returns %d, want 7", got)
		}
		err := c.nodes[3].Update(ctx, func(tx *quorate.Tx) error {
			_, err := kv.Inc{Key: "hits"}.Apply(tx)
			return err
		})
		if err != nil {
			c.t.Error(err)
		}
		c.converged()

		c.isolate(3)
		c.inc(leader, "hits")
		time.Sleep(10 * time.Second)
		if reply := c.getAged(3, "hits", time.Minute); reply.Err != nil || reply.Value.Int() != 8 {
			c.t.Errorf("a stale read returns %v, %v", reply.Value, reply.Err)
		}
		if _, err := quorate.Ask(ctx, c.nodes[3], kv.Get{Key: "hits"}); quorate.CodeOf(err) != quorate.CodeUnavailable {
			c.t.Errorf("a linearizable read returns %v", err)
		}
	})
}

func TestObserver_IsNeverPromotedAndNeverLeads(t *testing.T) {
	eager := func(i int, config *node.Config) { config.ReplaceAfter, config.LeaderPriority = 5*time.Second, i }
	inObserved(t, 1, 2, eager, func(c *observed) { c.keepsRoles(0, "n0:voter n1:observer n2:observer") })
	inObserved(t, 3, 2, eager, func(c *observed) {
		if err := c.nodes[0].MakeLeader(c.t.Context(), "n3"); quorate.CodeOf(err) != quorate.CodeInvalid || !strings.Contains(err.Error(), "--never-vote") {
			c.t.Errorf("MakeLeader returns %v", err)
		}
		c.stop(0)
		c.keepsRoles(3, threeVoters+" n3:observer n4:observer")
		if err := c.nodes[3].RemoveMember(c.t.Context(), "n0"); err != nil {
			c.t.Fatal(err)
		}
		c.keepsRoles(3, "n1:voter n2:voter n3:observer n4:observer")
		term := c.nodes[3].Status(c.t.Context()).Term
		c.stop(1)
		c.stop(2)
		time.Sleep(15 * time.Second)
		if s := c.nodes[3].Status(c.t.Context()); s.Role != node.Follower || s.Term > term+1 { // one handover
			c.t.Errorf("without voters, it is a %s in term %d after %d", s.Role, s.Term, term)
		}
	})
}

func TestObserver_LeavesTheStandbyItsRole(t *testing.T) {
	inObserved(t, 3, 2, nil, func(c *observed) {
		c.restartWith(3, false)
		c.keepsRoles(0, threeVoters+" n3:standby n4:observer")
	})
}

func TestObserver_NeverFoundsACluster(t *testing.T) {
	for _, config := range []node.Config{{Alone: true}, {AloneAfter: time.Second}, {Join: []string{addr(0)}}} {
		config.Dir, config.Peer, config.NeverVote = "data", addr(0), true
		if err := config.Check(); err == nil || !strings.Contains(err.Error(), "--join") {
			t.Errorf("%+v: %v", config, err)
		}
	}
	for voters, want := range map[int]string{0: "all nodes in --join are observers", 1: "n0:voter n1:observer n2:observer", 2: "n0:voter n1:voter n2:observer"} {
		inBubble(t, func(t *testing.T) {
			c := newObserved(t, voters, 3-voters, func(_ int, config *node.Config) {
				config.Join, config.AloneAfter = []string{addr(0), addr(1), addr(2)}, time.Second
				if config.NeverVote {
					config.Restore = func() (io.ReadCloser, error) { return nil, errors.New("an observer has restored a backup") }
				}
			})
			defer c.close()
			for i := range c.nodes {
				c.start(i)
			}
			if voters == 0 {
				_, err := c.nodes[0].Init(t.Context(), node.InitOptions{})
				wantErrorWith(t, "Init", err, want)
				if items := c.nodes[2].Status(t.Context()).Attention; len(items) != 1 || items[0].Kind != "observer_impaired" {
					t.Errorf("an observer that waits reports %v", items)
				}
				return
			}
			c.ready()
			c.keepsRoles(0, want)
		})
	}
}

// Changing the setting.

func TestObserver_AVoterKeepsAVoteThatIsNeeded(t *testing.T) {
	inObserved(t, 3, 1, nil, func(c *observed) {
		c.restartWith(0, true)
		c.keepsRoles(0, threeVoters+" n3:observer")
		c.mustKeepVote(0, "fewer than three voters would remain")
		c.stop(1)
		c.inc(2, "hits")
		c.mustKeepVote(0, "n1 cannot serve")
		c.start(1)
		c.restartWith(3, false)
		c.keepsRoles(0, "n0:observer n1:voter n2:voter n3:voter")
		if items := c.nodes[0].Status(c.t.Context()).Attention; len(items) > 0 {
			c.t.Errorf("attention: %v", items)
		}
		c.restartWith(0, false)
		c.awaitRoles(0, threeVoters+" n3:standby") // it is listed, so it takes its vote back
	})
}

func TestObserver_FiveVotersBecomeThree(t *testing.T) {
	inObserved(t, 5, 0, nil, func(c *observed) {
		stop := c.keepCounting(0)
		defer stop()
		c.stop(1)
		time.Sleep(5 * time.Second) // until the leader knows that n1 is silent
		c.stop(4)
		c.neverVote[4] = true
		c.start(4)
		c.keepsRoles(0, threeVoters+" n3:voter n4:voter")
		c.mustKeepVote(4, "n1 cannot serve")
		c.start(1)
		c.awaitRoles(0, threeVoters+" n3:voter n4:observer")
		c.restartWith(3, true)
		c.awaitRoles(0, threeVoters+" n3:observer n4:observer")
		c.restartWith(2, true)
		c.keepsRoles(0, threeVoters+" n3:observer n4:observer")
	})
}

func TestObserver_RecoversAfterAllVotersAreLost(t *testing.T) {
	inObserved(t, 3, 3, nil, func(c *observed) {
		c.stop(5) // it need not be named
		c.isolate(4)
		for range 20 {
			c.inc(0, "hits")
			time.Sleep(100 * time.Millisecond)
		}
		written := time.Now()
		for i := range 3 {
			c.isolate(i)
		}
		for i := range 3 {
			c.wipe(i)
		}
		c.heal()
		time.Sleep(5 * time.Second)
		found := c.recover(4, "n0", "n1", "n2")
		if found.Newest != "n3" || !found.Members[3].Observer || found.Led || found.LostCannotCommit || found.Contact.IsZero() || found.AtRisk == 0 ||
			found.Complete.After(written) || written.Sub(found.Complete) > time.Second {
			c.t.Errorf("the last write was at %v, and the report is %+v", written, found)
		}
		c.reopen()
		c.start(5)
		c.reopen()
		if got := c.inc(5, "hits"); got != 21 {
			c.t.Errorf("the counter is %d, want 21", got)
		}
		c.mustKeepVote(3, "fewer than three voters would remain")
		previous := c.change
		c.change = func(i int, config *node.Config) {
			previous(i, config)
			config.Join = append(config.Join, addr(3))
		}
		for i := range 3 {
			c.start(i)
		}
		c.awaitRoles(4, threeVoters+" n3:observer n4:observer n5:observer")
		c.converged()
	})
}

func TestObserver_RecoveryPrefersAVoterWithTheSameLog(t *testing.T) {
	highestID := func(i int, config *node.Config) { platform.Of(config).NodeID = fmt.Sprintf("%016x", i+1) }
	inObserved(t, 3, 1, highestID, func(c *observed) {
		c.makeLeader(0)
		c.converged()
		c.stop(1)
		c.stop(2)
		time.Sleep(5 * time.Second)
		if found, err := c.nodes[3].PlanRecovery(c.t.Context()); err != nil || found.Newest != "n0" {
			c.t.Errorf("got %+v, %v", found, err)
		}
	})
}

// Releases.

func TestObserver_WithANewOperation_TellsToUpgradeTheVoters(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newObserved(t, 3, 1, nil)
		defer c.close()
		for i, service := range []*quorate.Service{olderShop, olderShop, olderShop, laterShop} {
			c.startAs(i, service)
		}
		c.ready()
		term := c.nodes[3].Status(c.t.Context()).Term
		for _, line := range newerCalls {
			if reply := c.call(3, line)[0]; !retry.Unserved(reply) || !strings.Contains(reply.Err.Error(), "upgrade the voters") {
				t.Errorf("%s = %v, %v", line, reply.Value, reply.Err)
			}
		}
		if now := c.nodes[3].Status(c.t.Context()).Term; now != term {
			t.Errorf("there were %d elections", now-term)
		}
		c.upgrade(c.followersExcept(3)[0], laterShop)
		c.mustAnswerSoon(3, "GIFT book", 1)
	})
}

func TestObserver_ThatIsAway_DelaysNoUpgrade(t *testing.T) {
	levels, next := slices.Repeat([]int{level.WrittenMin}, 5), level.Max
	inObserved(t, 3, 2, func(i int, config *node.Config) { supportLevel(config, levels[i]) }, func(c *observed) {
		c.stop(4)
		for i := range 3 {
			levels[i] = next
			c.startAgain(i)
		}
		c.mustSayOfUpgrade(0, fmt.Sprintf("level %d; level %d needs a newer release on n3", level.WrittenMin, next))
		levels[3], levels[4] = next, next
		c.startAgain(3)
		ctx, cancel := context.WithTimeout(c.t.Context(), 5*time.Second)
		defer cancel()
		if err := c.nodes[3].FinishUpgrade(ctx); err != nil {
			c.t.Fatal(err)
		}
		c.start(4)
		c.ready()
		if members := c.nodes[4].Status(c.t.Context()).Members; slices.ContainsFunc(members, func(m node.Member) bool { return m.Level != next }) {
			c.t.Errorf("the members are %+v", members)
		}
	})
}
