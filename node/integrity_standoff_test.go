package node_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/values"
)

// makeAllSuspect damages node 0, and stops all nodes but a bare majority. Nodes 0 and 1 then append to the document as
// leaders, so each running node has seen a patch that does not fit. The stopped nodes need a snapshot afterwards.
func (c *cluster) makeAllSuspect() (appended string) {
	c.t.Helper()
	majority := len(c.nodes)/2 + 1
	for range 60 { // an append is no patch if the revision in the value grows by a byte, as it does at 128
		c.inc(0, "filler")
	}
	c.putValue("doc", []byte(document))
	c.converged()
	c.flip(0, "101")
	c.ready()
	c.makeLeader(0)
	for i := majority; i < len(c.nodes); i++ {
		c.stop(i)
	}
	for leader := 0; c.nodes[0].Integrity().Damage == nil; leader = 1 { // a suspect leader may hand over before it appends
		c.forceLeader(leader)
		if _, err := quorate.Do(c.t.Context(), c.nodes[leader], kv.Append{Key: "doc", Value: values.Bytes("a")}); err != nil || len(appended) == 20 {
			c.t.Fatalf("append %d: %v", len(appended), err)
		}
		appended += "a"
		time.Sleep(3 * time.Second)
	}
	for range 200 {
		c.inc(0, "filler")
	}
	time.Sleep(30 * time.Second)
	for i, n := range c.nodes[:majority] {
		if damage := n.Integrity().Damage; damage == nil || damage.Kind != "suspected" {
			c.t.Fatalf("while members are down, node %d reports %+v", i, damage)
		}
	}
	return appended
}

// forceLeader restarts each leader until a node is elected. MakeLeader refuses a suspect node.
func (c *cluster) forceLeader(wanted int) {
	c.t.Helper()
	for range 500 {
		leader := c.leader()
		if leader == wanted {
			return
		}
		time.Sleep(time.Second) // a shorter log would lose each election
		c.isolate(leader)       // a handover would choose the same successor each time
		c.stop(leader)
		for other := range c.nodes {
			c.net.Break(host(leader), host(other))
		}
		c.heal()
		c.start(leader)
	}
	c.t.Fatalf("node %d is not elected", wanted)
}

func TestIntegrity_Standoff_EndsWithEqualContents(t *testing.T) {
	flipped := strings.Replace(document, "100", "101", 1)
	for _, test := range []struct {
		nodes, leader, replaced int
		doc                     string
	}{
		{nodes: 3, leader: 1, replaced: 0, doc: document},
		{nodes: 3, leader: 0, replaced: 1, doc: flipped}, // nothing tells which of two copies is right
		{nodes: 5, leader: 1, replaced: 0, doc: document},
		{nodes: 5, leader: 0, replaced: 0, doc: document},
	} {
		t.Run(fmt.Sprintf("node %d of %d leads", test.leader, test.nodes), func(t *testing.T) {
			inFilledCluster(t, test.nodes, onDemandOnly, func(c *cluster) {
				appended := c.makeAllSuspect()
				for c.leader() != test.leader {
					c.forceLeader(test.leader)
					time.Sleep(3 * time.Second) // it may hand over before it learns that the others are suspect too
				}
				for i := test.nodes/2 + 1; i < test.nodes; i++ {
					c.start(i)
				}
				if repair := c.repaired(test.replaced, 1); !strings.HasPrefix(repair.Folder, "kept-") {
					c.t.Errorf("the repair is %+v", repair)
				}
				for i, n := range c.nodes {
					c.await(fmt.Sprintf("the health of node %d", i), func() bool { return n.Health() == nil })
					if got := n.Integrity(); i != test.replaced && got.RepairCount > 0 {
						c.t.Errorf("node %d reports %+v", i, got)
					}
				}
				c.mustBeSound(test.doc + appended)
			})
		})
	}
}
