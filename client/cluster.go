package client

import (
	"errors"
	"fmt"
	"time"
)

// A client talks to one cluster. Each node names its cluster in the handshake, and a node of
// another cluster gets no calls: they would take effect there.
//
// The first node to answer may be in the wrong cluster: one that lost its disk may have been
// started as a new cluster. So the client connects to all addresses before its first call, and
// refuses to choose if they name different clusters. After that it connects to one node, and stays
// with its cluster unless that is restored or recovered: see follow.go.

// surveyTimeout bounds how long the first call waits for silent addresses after the first answer: a
// hundred times what a node in the same data center takes (2 ms), so that a busy one is included. A
// refused connection is not waited for.
const surveyTimeout = 200 * time.Millisecond

// errOtherNode ends a connection that only served to learn the cluster of a node.
var errOtherNode = errors.New("the client switched to another node")

// clusterConflict is the error of a client whose addresses belong to two clusters.
type clusterConflict struct{ one, other *node }

// Error names both clusters.
func (e clusterConflict) Error() string {
	return fmt.Sprintf("the addresses belong to two clusters: %s is in %s, and %s in %s; remove one cluster's addresses, or stop the node that formed a cluster of its own by mistake",
		e.one.addr, clusterName(e.one.cluster.id), e.other.addr, clusterName(e.other.cluster.id))
}

// Is makes it errRejected: another attempt does not help.
func (e clusterConflict) Is(target error) bool { return target == errRejected }

// clusterName returns a cluster id for a message. A node always has one; other servers may not.
func clusterName(id string) string {
	if id == "" {
		return "a cluster without an id"
	}
	return "cluster " + id
}

// findCluster decides which cluster this client talks to, and sets c.cluster. Until then it
// returns how long to wait before the next call, or why there never will be one. c.mu must be held.
func (c *Client) findCluster(now time.Time) (wait time.Duration, err error) {
	var first *node
	for _, n := range c.nodes {
		switch {
		case len(n.conns) == 0:
		case first == nil, n.cluster.history().HasEnded(first.cluster.id):
			first = n
		case first.cluster.history().HasEnded(n.cluster.id): // it is about to stop
		case n.cluster.id != first.cluster.id:
			return 0, clusterConflict{first, n}
		}
	}
	dialling := false
	wait = dialDelay
	for _, n := range c.nodes {
		if len(n.conns)+n.dialling == 0 && !now.Before(n.nextDial) && (first == nil || n.failures == 0) {
			c.dial(n)
		}
		if soon := n.nextDial.Sub(now); soon > 0 {
			wait = min(wait, soon)
		}
		dialling = dialling || n.dialling > 0
	}
	if first == nil {
		c.firstAnswer = time.Time{}
		return wait, c.rejected()
	}
	if left := surveyTimeout - now.Sub(c.firstAnswer); dialling && left > 0 {
		return left, nil
	}
	c.cluster = first.cluster
	c.setMembers(first.cluster.members)
	c.running.Go(c.refreshMembers)
	used := c.healthyNode(nil, now)
	if used == nil || used.cluster.id != c.cluster.id { // a node of an ended cluster may answer too
		used = first
	}
	c.closeOthers(used)
	return 0, nil
}

// closeOthers closes the connections to all nodes but one, which may be nil. c.mu must be held.
func (c *Client) closeOthers(used *node) {
	var others []*conn
	for _, n := range c.nodes {
		if n != used {
			others = append(others, n.conns...)
			n.conns = nil
		}
	}
	if len(others) > 0 {
		c.running.Go(func() {
			for _, cn := range others {
				cn.close(errOtherNode)
			}
		})
	}
}
