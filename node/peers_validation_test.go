package node_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/base/level"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/node"
)

// liar sends to node 0 what another member says of the cluster.
type liar struct {
	*testing.T
	port    *transport.Transport
	cluster string
	// levelMax is the highest level of the release that the member runs.
	levelMax int
}

func (l *liar) say(from string, info map[string]any) error {
	l.Helper()
	info["node"], info["cluster"], info["service"] = from, l.cluster, "kv"
	info["level_max"] = l.levelMax
	body, err := json.Marshal(info)
	if err != nil {
		l.Fatal(err)
	}
	_, err = l.port.Call(l.Context(), transport.Member{Addr: addr(0)}, transport.Probe, transport.MethodMemberInfo, body)
	return err
}

func withLiar(t *testing.T, f func(l *liar, c *cluster, ids []string)) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 3)
		defer c.close()
		var ids []string
		for i, n := range c.nodes {
			ids = append(ids, n.Status(t.Context()).ID)
			c.inc(i, "hits")
		}
		port := transport.New(transport.Config{
			Group: 1, Dial: c.net.Host("liar").Dial,
			Self: func() (transport.ClusterID, transport.Member) { return transport.ClusterID{}, transport.Member{} },
		})
		defer port.Close()
		f(&liar{T: t, port: port, cluster: c.nodes[0].Cluster(), levelMax: level.Max}, c, ids)
	})
}

// A node that runs believes that it was removed only if two members say so.
func TestNode_Removed_BelievesNoSingleMember(t *testing.T) {
	withLiar(t, func(l *liar, c *cluster, ids []string) {
		removed := map[string]any{
			"configuration": map[string]any{"index": 1 << 20, "members": ids[1:]},
			"profiles":      []map[string]any{{"node": ids[1], "peer": addr(1)}, {"node": ids[2], "peer": addr(2)}},
		}
		var errs []error // a node that stops may not answer
		for range 3 {
			errs = append(errs, l.say(ids[1], removed))
		}
		time.Sleep(5 * time.Second)
		if err := c.nodes[0].Err(); err != nil {
			l.Fatalf("the node stopped because a single member says that it was removed: %v", err)
		}
		if err := errors.Join(errs...); err != nil {
			l.Fatal(err)
		}
		_ = l.say(ids[2], removed) // the node may stop before it answers
		select {
		case <-c.nodes[0].Done():
		case <-time.After(time.Minute):
			l.Fatal("the node runs on although two members say that it was removed")
		}
		if err := c.nodes[0].Err(); !errors.Is(err, node.ErrRemoved) {
			l.Errorf("the node stopped with %v", err)
		}
		c.nodes[0] = nil
	})
}

// A member that tells of thousands of others, or a wrong address of one, does no lasting harm.
func TestNode_Profiles_OfABrokenMember(t *testing.T) {
	testkit.Long(t)
	withLiar(t, func(l *liar, c *cluster, ids []string) {
		for n := range 1000 {
			var others []map[string]any
			for i := range 10 {
				others = append(others, map[string]any{"node": fmt.Sprintf("%016x", n*10+i+1), "start": 1, "peer": "nowhere:1"})
			}
			if err := l.say(ids[1], map[string]any{"start": 1, "peer": addr(1), "profiles": others}); err != nil {
				l.Fatal(err)
			}
		}
		wrong := []map[string]any{{"node": ids[2], "start": uint64(1) << 60, "peer": "nowhere:1"}}
		if err := l.say(ids[1], map[string]any{"start": 1, "peer": addr(1), "profiles": wrong}); err != nil {
			l.Fatal(err)
		}
		for _, bad := range []map[string]any{
			{"profiles": []map[string]any{{"node": "no id"}}},
			{"profiles": []map[string]any{{"node": ids[2], "name": string(make([]byte, 2000))}}},
			{"configuration": map[string]any{"index": 9, "members": []string{"x"}}},
		} {
			if l.say(ids[1], bad) == nil {
				l.Errorf("the node accepts %v", bad)
			}
		}
		file, err := c.disks[0].Stat("data/members.json")
		if err != nil || file.Size() > 64<<10 {
			l.Errorf("members.json has %d bytes (%v)", file.Size(), err)
		}
		time.Sleep(5 * time.Minute) // members tell each other where they are
		// As a member would to which node 0 has passed it on.
		if err := l.say(ids[1], map[string]any{"start": 1, "peer": addr(1), "profiles": wrong}); err != nil {
			l.Fatal(err)
		}
		for _, m := range c.nodes[0].Members() {
			if m.ID == ids[2] && m.Peer != addr(2) {
				l.Errorf("node 0 looks for node 2 at %s", m.Peer)
			}
		}
		c.inc(0, "hits")
	})
}
