package respapi

import (
	"crypto/sha1"
	"encoding/hex"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/quorate/quorate/internal/resp"
)

// slots is the number of hash slots of a Redis cluster. Here they have no meaning: every node serves
// all keys.
const slots = 16384

// clusterCommands returns the commands with which the cluster clients of Redis find the nodes. Each
// node says that it is the primary of all slots, and that the others are its replicas. So clients
// use any node, and ask another one when theirs is gone. A node that cannot serve names another primary.
func clusterCommands(config Config) map[string]*command {
	if config.Address == "" {
		return nil
	}
	setReadOnly := func(readOnly bool) *command {
		return &command{handler: func(c *conn, _ [][]byte) {
			c.readOnly = readOnly
			c.replyOK()
		}}
	}
	return map[string]*command{
		"CLUSTER": {subcommands: map[string]*command{
			"INFO":    {handler: clusterInfo},
			"KEYSLOT": {handler: func(c *conn, args [][]byte) { c.reply(resp.IntValue(int64(slotOf(args[2])))) }},
			"MYID":    {handler: clusterID},
			"NODES":   {handler: clusterNodes},
			"SHARDS":  {handler: clusterShards},
			"SLOTS":   {handler: clusterSlots},
			"HELP":    {handler: help},
		}},
		"ASKING":    {handler: func(c *conn, _ [][]byte) { c.replyOK() }},
		"READONLY":  setReadOnly(true),
		"READWRITE": setReadOnly(false),
	}
}

// clusterNode is a node as clients of a Redis cluster see it.
type clusterNode struct {
	id   string // 40 hex digits
	host string
	port int64
	// failed is true if clients are not to use the node.
	myself, failed bool
}

// clusterNodes returns all nodes that serve the Redis protocol, the primary first.
func (c *conn) clusterNodes() []clusterNode {
	c.away.askedNodes = true
	s := c.server
	others := s.otherAddrs()
	if o := s.health.leaving(); o != nil && !o.othersSilent {
		var nodes []clusterNode
		for _, addr := range o.others {
			nodes = append(nodes, s.clusterNode(addr, false))
		}
		for _, addr := range append(others, s.config.Address) {
			if !slices.Contains(o.others, addr) {
				nodes = append(nodes, s.clusterNode(addr, true))
			}
		}
		return nodes
	}
	var members []peerStatus
	if len(others) > 0 && s.member.Health() == nil { // otherwise any node may be the first to serve again
		members = s.peers.status(s.drained)
	}
	// Some libraries forget the nodes that they are not told. They must know another one when this node dies.
	if !slices.ContainsFunc(members, func(m peerStatus) bool { return m.serves() && m.RESP != s.config.Address }) {
		members = nil
	}
	nodes := []clusterNode{s.clusterNode(s.config.Address, false)}
	for _, addr := range others {
		m, known := findPeer(members, addr)
		nodes = append(nodes, s.clusterNode(addr, known && !m.serves()))
	}
	return nodes
}

func (s *Server) clusterNode(addr string, failed bool) clusterNode {
	host, port, _ := net.SplitHostPort(addr) // a node has checked its address
	n, _ := strconv.ParseInt(port, 10, 64)
	id := sha1.Sum([]byte(addr))
	return clusterNode{id: hex.EncodeToString(id[:]), host: host, port: n, myself: addr == s.config.Address, failed: failed}
}

// clusterID answers CLUSTER MYID.
func clusterID(c *conn, _ [][]byte) {
	c.reply(resp.BulkValue(c.server.clusterNode(c.server.config.Address, false).id))
}

// clusterSlots answers CLUSTER SLOTS. As in Redis, it leaves out replicas that have failed, but not if this node is one
// of them: redis-py 4.3 keeps the role that it first saw for each node, and fails if its old primary is not listed.
func clusterSlots(c *conn, _ [][]byte) {
	all := []resp.Value{resp.IntValue(0), resp.IntValue(slots - 1)}
	nodes := c.clusterNodes()
	for _, n := range nodes {
		if !n.failed || !nodes[0].myself {
			all = append(all, resp.ArrayValue(resp.BulkValue(n.host), resp.IntValue(n.port), resp.BulkValue(n.id), resp.ArrayValue()))
		}
	}
	c.reply(resp.ArrayValue(resp.ArrayValue(all...)))
}

// clusterShards answers CLUSTER SHARDS.
func clusterShards(c *conn, _ [][]byte) {
	text := resp.BulkValue
	var nodes []resp.Value
	for i, n := range c.clusterNodes() {
		role, health := "replica", "online"
		if i == 0 {
			role = "master"
		}
		if n.failed {
			health = "fail"
		}
		nodes = append(nodes, resp.MapValue(
			text("id"), text(n.id), text("port"), resp.IntValue(n.port), text("ip"), text(n.host), text("endpoint"), text(n.host),
			text("role"), text(role), text("replication-offset"), resp.IntValue(0), text("health"), text(health)))
	}
	c.reply(resp.ArrayValue(resp.MapValue(
		text("slots"), resp.ArrayValue(resp.IntValue(0), resp.IntValue(slots-1)), text("nodes"), resp.ArrayValue(nodes...))))
}

// clusterNodes answers CLUSTER NODES.
func clusterNodes(c *conn, _ [][]byte) {
	var text strings.Builder
	nodes := c.clusterNodes()
	for i, n := range nodes {
		flags, primary, served := "slave", nodes[0].id, ""
		if i == 0 {
			flags, primary, served = "master", "-", fmt.Sprintf(" 0-%d", slots-1)
		}
		if n.myself {
			flags = "myself," + flags
		}
		if n.failed {
			flags += ",fail"
		}
		fmt.Fprintf(&text, "%s %s:%d@%d %s %s 0 0 1 connected%s\n", n.id, n.host, n.port, n.port, flags, primary, served)
	}
	c.reply(resp.VerbatimValue("txt", text.String()))
}

// clusterInfo answers CLUSTER INFO.
func clusterInfo(c *conn, _ [][]byte) {
	state, served := "ok", slots
	if c.server.health.outage() != nil {
		state, served = "fail", 0
	}
	c.reply(resp.VerbatimValue("txt", fmt.Sprintf("cluster_state:%s\r\ncluster_slots_assigned:%d\r\ncluster_slots_ok:%d\r\n"+
		"cluster_slots_pfail:0\r\ncluster_slots_fail:%d\r\ncluster_known_nodes:%d\r\ncluster_size:1\r\ncluster_current_epoch:1\r\ncluster_my_epoch:1\r\n",
		state, slots, served, slots-served, 1+len(c.server.otherAddrs()))))
}

// slotOf returns the hash slot of a key: the CRC-16 of the part in the first braces, or of all of it.
func slotOf(key []byte) uint16 {
	if _, after, found := strings.Cut(string(key), "{"); found {
		if tag, _, found := strings.Cut(after, "}"); found && tag != "" {
			key = []byte(tag)
		}
	}
	var crc uint16
	for _, b := range key {
		crc ^= uint16(b) << 8
		for range 8 {
			crc = crc<<1 ^ 0x1021*(crc>>15)
		}
	}
	return crc % slots
}
