package respapi

import (
	"crypto/sha1"
	"encoding/hex"
	"fmt"
	"net"
	"strconv"
	"strings"

	"github.com/quorate/quorate/internal/resp"
)

// slots is the number of hash slots of a Redis cluster. Here they have no meaning: every node serves
// all keys.
const slots = 16384

// clusterCommands returns the commands with which the cluster clients of Redis find the nodes. Each
// node says that it is the primary of all slots, and that the others are its replicas. So clients
// use any node, and ask another one when theirs is gone.
func clusterCommands(config Config) map[string]*command {
	if config.Address == "" {
		return nil
	}
	done := func(c *conn, _ [][]byte) { c.replyOK() }
	return map[string]*command{
		"CLUSTER": {subcommands: map[string]*command{
			"INFO":    {handler: clusterInfo},
			"KEYSLOT": {handler: func(c *conn, args [][]byte) { c.reply(resp.IntValue(int64(slotOf(args[2])))) }},
			"MYID":    {handler: func(c *conn, _ [][]byte) { c.reply(resp.BulkValue(c.server.clusterNodes()[0].id)) }},
			"NODES":   {handler: clusterNodes},
			"SHARDS":  {handler: clusterShards},
			"SLOTS":   {handler: clusterSlots},
			"HELP":    {handler: help},
		}},
		"ASKING":    {handler: done},
		"READONLY":  {handler: done},
		"READWRITE": {handler: done},
	}
}

// clusterNode is a node as clients of a Redis cluster see it.
type clusterNode struct {
	id   string // 40 hex digits
	host string
	port int64
	role string
}

// clusterNodes returns all nodes that serve the Redis protocol, this one first.
func (s *Server) clusterNodes() []clusterNode {
	nodes := []clusterNode{newClusterNode(s.config.Address, "master")}
	for _, addr := range s.member.RESPAddrs() {
		if addr != s.config.Address {
			nodes = append(nodes, newClusterNode(addr, "slave"))
		}
	}
	return nodes
}

func newClusterNode(addr, role string) clusterNode {
	host, port, _ := net.SplitHostPort(addr) // a node has checked its address
	n, _ := strconv.ParseInt(port, 10, 64)
	id := sha1.Sum([]byte(addr))
	return clusterNode{id: hex.EncodeToString(id[:]), host: host, port: n, role: role}
}

// clusterSlots answers CLUSTER SLOTS.
func clusterSlots(c *conn, _ [][]byte) {
	all := []resp.Value{resp.IntValue(0), resp.IntValue(slots - 1)}
	for _, n := range c.server.clusterNodes() {
		all = append(all, resp.ArrayValue(resp.BulkValue(n.host), resp.IntValue(n.port), resp.BulkValue(n.id), resp.ArrayValue()))
	}
	c.reply(resp.ArrayValue(resp.ArrayValue(all...)))
}

// clusterShards answers CLUSTER SHARDS.
func clusterShards(c *conn, _ [][]byte) {
	text := resp.BulkValue
	var nodes []resp.Value
	for _, n := range c.server.clusterNodes() {
		role := strings.Replace(n.role, "slave", "replica", 1)
		nodes = append(nodes, resp.MapValue(
			text("id"), text(n.id), text("port"), resp.IntValue(n.port), text("ip"), text(n.host), text("endpoint"), text(n.host),
			text("role"), text(role), text("replication-offset"), resp.IntValue(0), text("health"), text("online")))
	}
	c.reply(resp.ArrayValue(resp.MapValue(
		text("slots"), resp.ArrayValue(resp.IntValue(0), resp.IntValue(slots-1)), text("nodes"), resp.ArrayValue(nodes...))))
}

// clusterNodes answers CLUSTER NODES.
func clusterNodes(c *conn, _ [][]byte) {
	var text strings.Builder
	nodes := c.server.clusterNodes()
	for i, n := range nodes {
		flags, primary, served := n.role, nodes[0].id, ""
		if i == 0 {
			flags, primary, served = "myself,"+n.role, "-", fmt.Sprintf(" 0-%d", slots-1)
		}
		fmt.Fprintf(&text, "%s %s:%d@%d %s %s 0 0 1 connected%s\n", n.id, n.host, n.port, n.port, flags, primary, served)
	}
	c.reply(resp.VerbatimValue("txt", text.String()))
}

// clusterInfo answers CLUSTER INFO.
func clusterInfo(c *conn, _ [][]byte) {
	c.reply(resp.VerbatimValue("txt", fmt.Sprintf("cluster_state:ok\r\ncluster_slots_assigned:%d\r\ncluster_slots_ok:%d\r\n"+
		"cluster_slots_pfail:0\r\ncluster_slots_fail:0\r\ncluster_known_nodes:%d\r\ncluster_size:1\r\ncluster_current_epoch:1\r\ncluster_my_epoch:1\r\n",
		slots, slots, len(c.server.clusterNodes()))))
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
