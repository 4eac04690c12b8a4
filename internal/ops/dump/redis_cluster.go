package dump

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/quorate/quorate/internal/resp"
)

// redisSlots is the number of hash slots, among which a Redis cluster divides its keys.
const redisSlots = 16384

// shard is a master of a Redis cluster, or a server that is in none.
type shard struct {
	// addr is "" for the slots that no master has.
	addr string
	// slots is nil for a server that is in no cluster.
	slots []slotRange
}

// slotRange includes its last slot.
type slotRange struct{ first, last int64 }

// String names the keys of the shard.
func (s shard) String() string {
	if s.slots == nil {
		return "the keys of the server"
	}
	ranges := make([]string, len(s.slots))
	for i, r := range s.slots {
		ranges[i] = fmt.Sprintf("%d-%d", r.first, r.last)
	}
	return "the keys in the slots " + strings.Join(ranges, ",")
}

// shards returns all shards of the cluster of the server. That of the server itself has the address of the connection,
// since the server may announce an address that only its cluster reaches.
func (c *redisConn) shards() ([]shard, error) {
	replies, err := c.do([]string{"CLUSTER", "SLOTS"}, []string{"CLUSTER", "MYID"})
	if err != nil {
		return nil, err
	}
	if replies[0].IsError() {
		return []shard{{addr: c.addr}}, c.checkNoCluster(replies[0])
	}
	ranges := replies[0].List()
	if slices.ContainsFunc(ranges, func(r resp.Value) bool { return len(r.List()) < 3 || len(r.List()[2].List()) < 2 }) {
		return nil, errors.New("invalid reply to CLUSTER SLOTS")
	}
	slices.SortFunc(ranges, func(a, b resp.Value) int { return cmp.Compare(a.List()[0].Int(), b.List()[0].Int()) })
	var shards []shard
	add := func(addr string, r slotRange) {
		at := slices.IndexFunc(shards, func(s shard) bool { return s.addr == addr })
		switch {
		case r.first > r.last:
		case at < 0:
			shards = append(shards, shard{addr, []slotRange{r}})
		default:
			shards[at].slots = append(shards[at].slots, r)
		}
	}
	next := int64(0)
	for _, r := range ranges {
		first, last, master := r.List()[0].Int(), r.List()[1].Int(), r.List()[2].List()
		add("", slotRange{next, first - 1})
		add(c.addrOf(master, replies[1]), slotRange{first, last})
		next = last + 1
	}
	add("", slotRange{next, redisSlots - 1})
	return shards, nil
}

// addrOf returns the address of a node in CLUSTER SLOTS: its host, port and id. Without a host it is on the same
// host as the server.
func (c *redisConn) addrOf(node []resp.Value, myID resp.Value) string {
	if len(node) > 2 && node[2].Text() == myID.Text() {
		return c.addr
	}
	host, _, _ := net.SplitHostPort(c.addr)
	return net.JoinHostPort(cmp.Or(node[0].Text(), host), strconv.FormatInt(node[1].Int(), 10))
}

// checkNoCluster returns an error if a server that has refused CLUSTER SLOTS is in a cluster. A user who may only read
// keys still finds that out with two keys of different slots.
func (c *redisConn) checkNoCluster(refusal resp.Value) error {
	switch {
	case refusal.Prefix() == "NOAUTH":
		return serverError(refusal)
	case strings.Contains(refusal.Text(), "cluster support disabled"):
		return nil
	}
	replies, err := c.do([]string{"INFO", "cluster"}, []string{"EXISTS", "a", "b"})
	if err != nil {
		return err
	}
	if strings.Contains(replies[0].Text(), "cluster_enabled:1") || replies[1].Prefix() == "CROSSSLOT" {
		return fmt.Errorf("the server has only some of the keys of a Redis cluster, and CLUSTER SLOTS is needed to find the others: %w", serverError(refusal))
	}
	return nil
}

// hasKeptSlots reports whether the server still has exactly the slots of a shard, and moves none to another master.
// A key that moves to a master which was read before is not found.
func (c *redisConn) hasKeptSlots(s shard) (bool, error) {
	now, err := c.shards()
	if err != nil {
		return false, err
	}
	nodes, err := c.do([]string{"CLUSTER", "NODES"})
	if err != nil {
		return false, err
	}
	same := slices.ContainsFunc(now, func(other shard) bool { return slices.Equal(other.slots, s.slots) })
	return same && !strings.Contains(nodes[0].Text(), "->-"), nil
}
