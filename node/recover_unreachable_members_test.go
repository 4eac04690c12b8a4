package node_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/sys/dial"
	"github.com/quorate/quorate/internal/sys/platform"
	"github.com/quorate/quorate/internal/test/memnet"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/pki"
)

const recoverCommand = "the-command-to-recover"

// startNamedCluster starts three nodes, each with a name server of its own.
func startNamedCluster(t *testing.T) (*cluster, *[3]memnet.Names) {
	c, names := newCluster(t, 3), new([3]memnet.Names)
	c.change = func(i int, config *node.Config) {
		platform.Of(config).Network = dial.Network{Lookup: names[i].Lookup, Connect: config.Dial}
		config.Dial, config.RecoverCommand = nil, recoverCommand
	}
	for i := range 3 {
		for other := range 3 {
			names[i].Set(host(other), host(other))
		}
		c.start(i)
	}
	c.ready()
	return c, names
}

// checkAdvice checks all that node 0 says about the two others: it has a text, and proposes a recovery or not.
func (c *cluster) checkAdvice(class node.Failure, text string, proposes bool) {
	c.t.Helper()
	status := c.nodes[0].Status(c.t.Context())
	for _, m := range status.Members {
		if m.ID != status.ID && m.Failure != class {
			c.t.Errorf("%s has the failure %q: %s", m.Name, m.Failure, m.Error)
		}
	}
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Second)
	defer cancel()
	for _, said := range []string{fmt.Sprint(status.Attention), fmt.Sprint(c.nodes[0].Ready(ctx))} {
		if !strings.Contains(said, text) || strings.Contains(said, recoverCommand) != proposes {
			c.t.Errorf("want %q, and a recovery: %t, in: %s", text, proposes, said)
		}
	}
}

func (c *cluster) checkRecoverIsRefused(text string, lost ...string) {
	c.t.Helper()
	_, planned := c.nodes[0].PlanRecovery(c.t.Context(), lost...)
	_, begun := c.nodes[0].Recover(c.t.Context(), lost...)
	if !strings.Contains(fmt.Sprint(planned), text) || !strings.Contains(fmt.Sprint(begun), text) {
		c.t.Errorf("the plan fails with %v, and the recovery with %v; want %q", planned, begun, text)
	}
}

func TestRecover_MembersThatReject_AreNotLost(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c, _ := startNamedCluster(t)
		defer c.close()
		file := filepath.Join(t.TempDir(), "secret")
		noError(t, os.WriteFile(file, []byte(pki.NewSecret()), 0o600))
		secret, err := pki.OpenSecret(file, nil)
		noError(t, err)
		c.stop(0)
		c.change = func(_ int, config *node.Config) { config.PeerTLS, config.RecoverCommand = secret, recoverCommand }
		c.start(0)
		time.Sleep(10 * time.Second)
		c.checkAdvice(node.FailureRejected, "the same secret", false)
		c.checkRecoverIsRefused("credentials are rejected")
		c.checkRecoverIsRefused("credentials are rejected", addr(1), addr(2))
		if items := fmt.Sprint(c.nodes[1].Status(t.Context()).Attention); !strings.Contains(items, "the same secret") || strings.Contains(items, "members remove") {
			t.Errorf("the majority advises: %s", items)
		}
		c.stop(1)
		c.checkRecoverIsRefused("credentials are rejected")
		c.stop(2)
		time.Sleep(5 * time.Second)
		c.checkAdvice(node.FailureSilent, "not answer", true)
		c.recover(0)
	})
}

func TestRecover_UnresolvedMembers(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c, names := startNamedCluster(t)
		defer c.close()
		c.stop(0)
		names[0].Fail(10*time.Second, true)
		c.start(0)
		time.Sleep(15 * time.Second)
		c.checkAdvice(node.FailureUnresolved, "lookup n", false)
		c.checkRecoverIsRefused("it reaches this node", addr(1), addr(2))

		c.stop(1)
		c.stop(2)
		time.Sleep(15 * time.Second)
		c.checkAdvice(node.FailureUnresolved, "no proof", true)
		c.checkRecoverIsRefused("may be running")
		_, err := c.nodes[0].PlanRecovery(t.Context(), addr(1), addr(2))
		noError(t, err)

		names[0].Fail(0, false)
		names[0].Set(host(1))
		names[0].Set(host(2))
		time.Sleep(15 * time.Second)
		if found := c.recover(0); found.Members[1].Failure != node.FailureUnresolved || found.LostCannotCommit {
			t.Errorf("the names are gone, and the recovery finds %+v", found)
		}
	})
}

func TestFailover_WaitsForNoLookup(t *testing.T) {
	for _, dead := range []bool{false, true} {
		inBubble(t, func(t *testing.T) {
			c, names := startNamedCluster(t)
			defer c.close()
			time.Sleep(2 * time.Minute) // unused connections end
			for i := range names {
				names[i].Fail(20*time.Second, dead)
			}
			leader, began := c.leader(), time.Now()
			c.isolate(leader)
			time.Sleep(5 * time.Second)
			c.inc((leader+1)%3, "hits")
			c.inc((leader+2)%3, "hits")
			if took := time.Since(began); took > 10*time.Second {
				t.Errorf("the failover took %v", took)
			}
		})
	}
}

func TestRecover_OneOfTwoVoters_CannotHaveContinued(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 2)
		defer c.close()
		c.stop(1)
		if found, err := c.nodes[0].PlanRecovery(t.Context()); err != nil || !found.LostCannotCommit {
			t.Errorf("%+v, %v", found, err)
		}
	})
}

func TestStatus_NamesTheLongestElectionTimeout(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 3)
		defer c.close()
		c.stop(2)
		c.change = func(_ int, config *node.Config) { config.ElectionTimeout = 15 * time.Second }
		c.start(2)
		c.ready()
		if got := c.nodes[0].Status(t.Context()).Summary; !strings.HasSuffix(got, "the longest decides a failover: 15s on "+addr(2)) {
			t.Errorf("the summary is %q", got)
		}
	})
}
