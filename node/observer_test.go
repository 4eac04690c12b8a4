package node_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/node"
)

// observed is a cluster whose first nodes may vote, and whose other nodes have Config.NeverVote.
type observed struct {
	*cluster
	// neverVote is the setting of each node at its next start.
	neverVote []bool
}

// newObserved prepares some voters and observers. Each node has the addresses of the voters. change may be nil.
func newObserved(t *testing.T, voters, observers int, change func(int, *node.Config)) *observed {
	c := &observed{newCluster(t, voters+observers), slices.Concat(make([]bool, voters), slices.Repeat([]bool{true}, observers))}
	c.change = func(i int, config *node.Config) {
		config.Name, config.Join, config.NeverVote = host(i), c.addrs()[:voters], c.neverVote[i]
		config.Alone = voters == 1 && i == 0 && !config.NeverVote
		if change != nil {
			change(i, config)
		}
	}
	return c
}

// inObserved runs f in a bubble, once all nodes are ready.
func inObserved(t *testing.T, voters, observers int, change func(int, *node.Config), f func(c *observed)) {
	t.Helper()
	inBubble(t, func(t *testing.T) {
		c := newObserved(t, voters, observers, change)
		defer c.close()
		for i := range c.nodes {
			c.start(i)
		}
		c.ready()
		f(c)
	})
}

// roles returns the sorted roles of the members as a node sees them, each as name:role. The leader counts as a voter.
func (c *observed) roles(i int) string {
	status := c.nodes[i].Status(c.t.Context())
	var roles []string
	for _, m := range status.Members {
		roles = append(roles, m.Name+":"+strings.Replace(status.RoleOf(m), "leader", "voter", 1))
	}
	slices.Sort(roles)
	return strings.Join(roles, " ")
}

func (c *observed) awaitRoles(i int, want string) {
	c.t.Helper()
	for began := time.Now(); c.roles(i) != want; time.Sleep(100 * time.Millisecond) {
		if time.Since(began) > time.Minute {
			c.t.Fatalf("%s sees %s, want %s", host(i), c.roles(i), want)
		}
	}
}

// keepsRoles checks that a node sees the same roles after some time.
func (c *observed) keepsRoles(i int, want string) {
	c.t.Helper()
	c.awaitRoles(i, want)
	time.Sleep(15 * time.Second)
	if got := c.roles(i); got != want {
		c.t.Fatalf("%s sees %s, want %s", host(i), got, want)
	}
}

// mustWait checks that a node does not become ready, and says why.
func (c *observed) mustWait(i int, reason string) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), 5*time.Second)
	defer cancel()
	if err := c.nodes[i].Ready(ctx); err == nil || !strings.Contains(err.Error(), reason) {
		c.t.Fatalf("%s: got %v, want an error with %q", host(i), err, reason)
	}
}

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
