package client

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/calls/nodeinfo"
	"github.com/quorate/quorate/internal/resp"
)

// A client learns the addresses of the members from the node that it uses: when it connects, and
// regularly after that. So it keeps working when the nodes at its configured addresses have been
// replaced one by one. A learned address may be unreachable from here, behind NAT for instance. It
// is dialed only when the node in use fails, and after others once a dial has failed.

const (
	// refreshInterval is how often a client that makes calls asks for the members: more often than
	// a machine can be replaced.
	refreshInterval = time.Second
	// idleIntervals is after how many intervals a client asks that is idle or only watches.
	idleIntervals = 10
	// nodesMax bounds the configured and learned addresses.
	nodesMax = 2 * addrsMax
)

// refreshMembers asks for the members until the client is closed.
func (c *Client) refreshMembers() {
	ticker := time.NewTicker(refreshInterval)
	defer ticker.Stop()
	for idle := 1; ; idle++ {
		select {
		case <-c.ctx.Done():
			return
		case <-ticker.C:
		}
		if c.active.Swap(false) || idle >= idleIntervals {
			idle = 0
			c.askMembers()
		}
	}
}

// askMembers asks the node in use for the members. If it fails, calls will report why.
func (c *Client) askMembers() {
	ctx, cancel := context.WithTimeout(c.ctx, handshakeTimeout)
	defer cancel()
	cn, err := c.pick(ctx, nil, false)
	if err != nil {
		return
	}
	a := c.newQuestion(appendClusterCall(nil))
	a.timeout = handshakeTimeout
	if cn.enqueue(a) != nil {
		return
	}
	got := cn.wait(ctx, a)
	if got.err != nil {
		return
	}
	answer, err := readCluster(got.value)
	if err != nil {
		return
	}
	if answer.id != cn.cluster.id {
		c.redial(cn.node)
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if answer.id == c.cluster.id {
		c.learn(&answer)
		c.noteLeader(cn.node, answer.leader)
	}
}

// appendClusterCall appends the command that readCluster reads the answer of.
func appendClusterCall(dst []byte) []byte {
	return resp.AppendCall(dst, "QUORATE", []byte("CLUSTER"))
}

// cluster is what a node says about its cluster. It never changes.
type cluster struct {
	id string
	// members is the Redis addresses of its members.
	members []string
	// leader is the Redis address of its leader; empty if the node does not say.
	leader string
	// ended is the ids of clusters that had lost their majority, and go on as this one.
	ended []string
	nodeinfo.Descent
	// sizeLimit is the size limit of the node.
	sizeLimit int
}

// readCluster reads the answer of a node: the id of its cluster, then addresses, ids of clusters that have
// ended, its descent and its leader.
func readCluster(answer resp.Value) (c cluster, err error) {
	list := answer.List()
	if answer.Kind() != resp.Array || len(list) == 0 {
		return c, errors.New("the answer to QUORATE CLUSTER is malformed")
	}
	c.id = list[0].Text()
	c.sizeLimit = quorate.ArgsBytesMax
	for _, text := range list[1:] {
		switch {
		case strings.HasPrefix(text.Text(), ":"):
			c.ReadField(text.Text())
			if addr, ok := nodeinfo.LeaderIn(text.Text()); ok {
				c.leader = addr
			}
			c.sizeLimit = max(c.sizeLimit, nodeinfo.SizeLimitIn(text.Text()))
		case !strings.Contains(text.Text(), ":"):
			c.ended = append(c.ended, text.Text())
		case checkAddress(text.Text()) == nil:
			c.members = append(c.members, text.Text())
		}
	}
	return c, nil
}

// setMembers replaces the learned addresses. Configured ones and those in use stay. c.mu must be
// held.
func (c *Client) setMembers(addrs []string) {
	if len(addrs) == 0 {
		return // the node does not know them
	}
	preferred := c.nodes[c.preferred]
	c.nodes = slices.DeleteFunc(c.nodes, func(n *node) bool {
		return n.learned && len(n.conns)+n.dialling == 0 && !slices.Contains(addrs, n.addr)
	})
	for _, addr := range addrs {
		known := slices.ContainsFunc(c.nodes, func(n *node) bool { return n.addr == addr })
		if !known && len(c.nodes) < nodesMax {
			c.nodes = append(c.nodes, &node{addr: addr, learned: true})
		}
	}
	for _, n := range c.nodes {
		c.config.dialer.Prepare(n.addr) // the name servers may be down when the node is needed
	}
	c.preferred = max(slices.Index(c.nodes, preferred), 0)
}
