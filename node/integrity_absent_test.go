package node_test

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"github.com/quorate/quorate/node"
)

// withSlices runs f on three nodes, of which node 0 leads. A comparison takes several slices before it reaches the document.
func withSlices(t *testing.T, f func(c *cluster)) {
	inFilledCluster(t, 3, func(_ int, config *node.Config) { config.ElectionTimeout = time.Second }, func(c *cluster) {
		for key := range 8 {
			c.putValue("before"+host(key), bytes.Repeat(coldValue(key), 250))
		}
		c.converged()
		c.makeLeader(0)
		f(c)
	})
}

// nextComparison waits for a regular comparison of node 0 that begins after now. The comparison before a repair may
// replace it soon, and takes no virtual time.
func (c *cluster) nextComparison() *node.Comparison {
	for now := time.Now(); time.Since(now) < time.Minute; time.Sleep(time.Millisecond) {
		if found := c.nodes[0].Integrity().Comparison; found != nil && found.Began.After(now) && found.Ended.After(found.Began) {
			return found
		}
	}
	c.t.Fatal("no comparison within a minute")
	return nil
}

func TestIntegrity_SilentMember_DelaysAComparisonOnce(t *testing.T) {
	withSlices(t, func(c *cluster) {
		with := c.nextComparison()
		c.isolate(2)
		without := c.nextComparison()
		if delay := without.Ended.Sub(without.Began) - with.Ended.Sub(with.Began); delay > 3*time.Second {
			c.t.Errorf("the silent member has delayed the comparison by %v", delay)
		}
	})
}

func TestIntegrity_SkippedMember_BreaksATie(t *testing.T) {
	withSlices(t, func(c *cluster) {
		c.isolate(2)
		begins := c.nextComparison().Ended.Add(verifyInterval)
		c.flip(1, "101")
		time.AfterFunc(time.Until(begins)+4*time.Second, c.heal)
		found := c.nextComparison()
		if slices.Contains(found.Members, host(2)) || len(found.Differences) != 1 || !slices.Equal(found.Differences[0].Members, []string{host(1)}) {
			c.t.Errorf("the comparison is %+v", found)
		}
	})
}
