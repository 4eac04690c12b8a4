package client

import (
	"slices"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
)

// A follower forwards each write, which costs a round trip between the nodes. With Config.WriteToLeader, the first attempt
// at a write goes to the leader that the preferred node has named. This is only a shortcut: no call waits for a dial of the
// leader, and reads, watches, calls that wait and all retries use the preferred node.

// noteLeader notes which leader a node has named. c.mu must be held.
func (c *Client) noteLeader(n *node, addr string) {
	var leader *node
	if i := slices.IndexFunc(c.nodes, func(other *node) bool { return other.addr == addr && !other.learned && other != n }); i >= 0 {
		leader = c.nodes[i]
	}
	n.leader.Store(leader)
}

// preferLeader returns a connection to the leader if calls should go there, and otherwise the picked connection.
func (c *Client) preferLeader(picked *conn, calls []quorate.Call, h *history) *conn {
	leader := picked.node.leader.Load()
	if !c.config.WriteToLeader || leader == nil || h.attempts > 0 || bridge.Waits(calls) || !c.anyWrite(calls) {
		return picked
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	if c.closed || now.Before(leader.backoffUntil) || now.Sub(c.lastMove) < movesMemory { // a move may have left the leader
		return picked
	}
	if len(leader.conns) > 0 {
		return c.pickConn(leader, now)
	}
	if leader.dialling == 0 && (leader.failures == 0 || now.Sub(leader.dialled) >= refreshInterval) {
		c.dial(leader)
	}
	return picked
}

// anyWrite reports whether any call is a command of the client's service.
func (c *Client) anyWrite(calls []quorate.Call) bool {
	for i := range calls {
		if operation, known := bridge.Lookup(c.service, &calls[i]); known && operation.Writes() {
			return true
		}
	}
	return false
}
