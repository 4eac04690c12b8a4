package node_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/inner"
	"github.com/quorate/quorate/internal/sys/platform"
	"github.com/quorate/quorate/internal/test/memnet"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
)

// cluster is a set of nodes in one bubble, on a network and disks in memory.
type cluster struct {
	t     *testing.T
	net   *memnet.Network
	nodes []*node.Node
	disks []vfs.FS
	// service is what the nodes run; kv by default.
	service *quorate.Service
	// change alters the configuration of a node before it starts.
	change func(i int, c *node.Config)
	// started has the configuration of each node at its last start.
	started map[int]node.Config
	// formed is set by joining.
	formed bool
}

// inBubble runs f in virtual time. All its goroutines must end with it.
func inBubble(t *testing.T, f func(t *testing.T)) {
	t.Helper()
	synctest.Test(t, f)
}

func newCluster(t *testing.T, n int) *cluster {
	c := &cluster{t: t, net: memnet.New(), nodes: make([]*node.Node, n), service: kv.Service, started: make(map[int]node.Config)}
	for range n {
		c.disks = append(c.disks, vfs.NewMem())
	}
	return c
}

// startCluster starts n nodes and waits until all are ready.
func startCluster(t *testing.T, n int) *cluster {
	t.Helper()
	c := newCluster(t, n)
	for i := range n {
		c.start(i)
	}
	c.ready()
	return c
}

func addr(i int) string { return addrOf(i, 7302) }

func addrOf(i, port int) string { return fmt.Sprintf("%s:%d", host(i), port) }

func (c *cluster) addrs() []string {
	var addrs []string
	for i := range c.nodes {
		addrs = append(addrs, addr(i))
	}
	return addrs
}

func (c *cluster) config(i int) node.Config {
	config := platform.With(node.Config{
		Dir: "data", Peer: addr(i), Join: c.addrs(), Alone: len(c.nodes) == 1, Listen: c.net.Listen, Dial: c.net.Host(host(i)).Dial,
		AloneAfter: -1, // as on loopback
	}, platform.Platform{
		FS:           c.disks[i],
		SegmentBytes: 128 << 10, // disks in memory copy whole files
	})
	if c.change != nil {
		c.change(i, &config)
	}
	return config
}

func (c *cluster) start(i int) {
	c.t.Helper()
	config := c.config(i)
	n, err := node.Start(c.service, config)
	if err != nil {
		c.t.Fatalf("start node %d: %v", i, err)
	}
	c.nodes[i], c.started[i] = n, config
}

// init founds the cluster through a node. Of four, six or eight first nodes, the last is a standby.
func (c *cluster) init(i int) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Minute)
	defer cancel()
	var options node.InitOptions
	first := 0
	for _, config := range c.started {
		if !config.NeverVote && slices.Contains(c.started[i].Join, config.Peer) {
			first++
		}
	}
	if first > 3 && first%2 == 0 {
		options.Voters = first - 1
	}
	if _, err := inner.Of(c.nodes[i]).InitAtOnce(ctx, options); err != nil {
		c.t.Fatalf("init through node %d: %v", i, err)
	}
}

// needsInit reports whether nodes run, and none of them has a cluster or begins one by itself.
func (c *cluster) needsInit() (needs bool) {
	for i, n := range c.nodes {
		if n == nil {
			continue
		}
		if c.started[i].Alone || n.Cluster() != "" {
			return false
		}
		needs = true
	}
	return needs
}

// ready waits until every running node is ready. It founds their cluster if they have none.
func (c *cluster) ready() {
	c.t.Helper()
	if c.needsInit() {
		c.init(slices.IndexFunc(c.nodes, func(n *node.Node) bool { return n != nil }))
	}
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Minute)
	defer cancel()
	for i, n := range c.nodes {
		if n == nil {
			continue
		}
		if err := n.Ready(ctx); err != nil {
			c.t.Fatalf("node %d: %v", i, err)
		}
	}
}

func (c *cluster) stop(i int) {
	c.t.Helper()
	if err := c.nodes[i].Close(c.t.Context()); err != nil {
		c.t.Errorf("close node %d: %v", i, err)
	}
	c.nodes[i] = nil
}

// close stops the running nodes. A bubble must end without goroutines, so call it inside.
func (c *cluster) close() {
	for i, n := range c.nodes {
		if n != nil {
			c.stop(i)
		}
	}
}

// host returns the name of a node on the network.
func host(i int) string { return fmt.Sprintf("n%d", i) }

// isolate cuts a node off from all others.
func (c *cluster) isolate(i int) {
	for other := range c.nodes {
		if other != i {
			c.net.Cut(host(i), host(other))
		}
	}
}

// heal reconnects all nodes.
func (c *cluster) heal() {
	for i := range c.nodes {
		for other := range i {
			c.net.Heal(host(i), host(other))
		}
	}
}

// leader waits until a running node considers itself the leader, and returns it.
func (c *cluster) leader() int {
	c.t.Helper()
	for range 1000 {
		for i, n := range c.nodes {
			if n != nil && n.Status(c.t.Context()).Role == node.Leader {
				return i
			}
		}
		time.Sleep(50 * time.Millisecond)
	}
	c.t.Fatal("no node is the leader")
	return -1
}

// follower returns a running node that is not the leader.
func (c *cluster) follower() int {
	c.t.Helper()
	leader := c.leader()
	for i, n := range c.nodes {
		if n != nil && i != leader {
			return i
		}
	}
	c.t.Fatal("no node is a follower")
	return -1
}

// routed returns the leader and a follower that is connected to it. The counter hits is 2
// afterwards.
func (c *cluster) routed() (leader, through int) {
	c.t.Helper()
	c.inc(0, "hits")
	leader, through = c.leader(), c.follower()
	c.inc(through, "hits")
	return leader, through
}

// converged waits until all running nodes have applied the same index, and compares their state.
func (c *cluster) converged() {
	c.t.Helper()
	for range 1000 {
		if c.same() == nil {
			return
		}
		time.Sleep(50 * time.Millisecond)
	}
	c.t.Fatal(c.same())
}

func (c *cluster) same() error {
	var first string
	for i, n := range c.nodes {
		if n == nil {
			continue
		}
		hash, index, err := inner.Of(n).ContentHash(c.t.Context())
		if err != nil {
			return err
		}
		state := fmt.Sprintf("index %d, content %s, state %s", index, hash, n.Status(c.t.Context()).StateHash)
		if first == "" {
			first = state
		}
		if state != first {
			return fmt.Errorf("node %d: %s; another: %s", i, state, first)
		}
	}
	return nil
}

// inc increments a counter through a node and fails the test if that fails.
func (c *cluster) inc(i int, key string) int64 {
	c.t.Helper()
	n, err := quorate.Do(c.t.Context(), c.nodes[i], kv.Inc{Key: kv.Key(key)})
	if err != nil {
		c.t.Fatalf("inc %s through node %d: %v", key, i, err)
	}
	return n
}

// read returns a counter as read through a node; 0 if it does not exist.
func (c *cluster) read(i int, key string) int64 {
	c.t.Helper()
	v, err := quorate.Ask(c.t.Context(), c.nodes[i], kv.Get{Key: kv.Key(key)})
	if quorate.CodeOf(err) == quorate.CodeNotFound {
		return 0
	}
	if err != nil {
		c.t.Fatalf("get %s through node %d: %v", key, i, err)
	}
	return v.Int()
}
