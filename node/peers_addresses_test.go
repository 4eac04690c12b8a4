package node_test

import (
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/node"
)

func TestAddrs_ReachAllMembers(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer c.close()
		addrs := []map[string]string{{"grpc": "n0:7310", "admin": "https://n0/?a=1&b=2"}, {"grpc": "n1:7310"}, nil}
		c.change = func(i int, config *node.Config) { config.Name, config.Addrs = host(i), addrs[i] }
		for i := range c.nodes {
			c.start(i)
		}
		expect := func(when string) {
			t.Helper()
			c.ready()
			for i, n := range c.nodes {
				got := make(map[string]map[string]string)
				for _, m := range n.Members() {
					got[m.Name] = m.Addrs
				}
				for j, want := range addrs {
					if !maps.Equal(got[host(j)], want) {
						t.Errorf("%s: node %d has %v for node %d, want %v", when, i, got[host(j)], j, want)
					}
				}
			}
		}
		expect("at first")
		clear(c.nodes[0].Self().Addrs)
		expect("after a caller has changed its map")

		addrs[0], addrs[2] = nil, map[string]string{"grpc": "n2:7311"}
		for _, i := range []int{0, 2} {
			c.stop(i)
			c.start(i)
			c.ready()
		}
		expect("after restarts with other addresses")
	})
}

func TestAddrs_Limits(t *testing.T) {
	numbered := func(count int) map[string]string {
		addrs := make(map[string]string)
		for i := range count {
			addrs[fmt.Sprint(i)] = "n0:1"
		}
		return addrs
	}
	sized := func(bytes int) map[string]string {
		return map[string]string{"a": strings.Repeat("x", bytes-len(`{"a":""}`))}
	}
	for _, tt := range []struct {
		name  string
		addrs map[string]string
		want  string
	}{
		{addrs: numbered(16)},
		{addrs: numbered(17), want: "limit of 16"},
		{addrs: sized(512)},
		{addrs: sized(513), want: "limit of 512"},
		{addrs: map[string]string{"": "n0:1"}, want: "no name"},
		{name: strings.Repeat("n", 600), addrs: sized(512), want: "limit of 1024"},
	} {
		err := node.Config{Dir: "data", Peer: "n0:7302", Name: tt.name, Addrs: tt.addrs}.Check()
		if (err == nil) != (tt.want == "") || err != nil && !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%.40v: got %v, want %q", tt.addrs, err, tt.want)
		}
	}
}

func TestLeader_FollowsElections_WithoutRequests(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer c.close()
		c.change = func(i int, config *node.Config) { config.Addrs = map[string]string{"grpc": addrOf(i, 7310)} }
		c.start(0)
		if leader, ok := c.nodes[0].Leader(); ok {
			t.Errorf("before the cluster has formed, %+v leads", leader)
		}
		if self := c.nodes[0].Self(); self.ID == "" || self.Peer != addr(0) || self.Voter {
			t.Errorf("before the cluster has formed, the node is %+v", self)
		}
		c.start(1)
		c.start(2)
		c.ready()
		expect := func(on, want int) {
			t.Helper()
			began, self := time.Now(), c.nodes[want].Self()
			leader, ok := c.nodes[on].Leader()
			if !ok || leader.ID != self.ID || !self.Voter || leader.Addrs["grpc"] != addrOf(want, 7310) || time.Since(began) > 0 {
				t.Errorf("node %d names %+v, %v after %v; want node %d", on, leader, ok, time.Since(began), want)
			}
		}
		first, follower := c.leader(), c.follower()
		expect(first, first)
		c.isolate(first)
		expect(follower, first)
		time.Sleep(10 * time.Second)
		expect(follower, c.leader())
		if leader, ok := c.nodes[first].Leader(); ok {
			t.Errorf("for a node that is cut off, %+v leads", leader)
		}
		closed := c.nodes[follower]
		c.stop(follower)
		if leader, ok := closed.Leader(); ok {
			t.Errorf("for a closed node, %+v leads", leader)
		}
	})
}
