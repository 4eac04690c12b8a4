package client_test

import (
	"fmt"
	"io"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/client"
	"github.com/quorate/quorate/internal/resp"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
)

// tellLeader lets all fake nodes name all members, and a leader.
func (c *fakeCluster) tellLeader(leader int) {
	for _, d := range c.nodes {
		d.mu.Lock()
		d.members = append(c.config().Addrs, ":leader="+address(leader))
		d.mu.Unlock()
	}
}

// receivers makes a call, and returns the nodes that have received it.
func (c *fakeCluster) receivers(call func() error) (nodes []int) {
	c.t.Helper()
	var before []int64
	for _, d := range c.nodes {
		before = append(before, d.frames.Load())
	}
	if err := call(); err != nil {
		c.t.Fatal(err)
	}
	for i, d := range c.nodes {
		if d.frames.Load() > before[i] {
			nodes = append(nodes, i)
		}
	}
	return nodes
}

func (c *fakeCluster) readers(on *client.Client) []int {
	return c.receivers(func() error {
		_, err := quorate.Ask(c.t.Context(), on, kv.Get{Key: "k"})
		return err
	})
}

func (c *fakeCluster) writers(on *client.Client) []int {
	return c.receivers(func() error {
		_, err := inc(c.t.Context(), on, "k")
		return err
	})
}

// lead makes a node the leader, and lets a client learn that and connect.
func (c *fakeCluster) lead(leader int, on *client.Client) {
	c.tellLeader(leader)
	for range 3 {
		c.writers(on)
		time.Sleep(time.Second)
	}
}

func writeToLeader(config *client.Config) { config.WriteToLeader = true }

// A stale query sees the writes that its node has acknowledged, and programs rely on that for their own writes.
func TestClient_ByDefault_WritesAndReadsAtOneNode(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := startCluster(t, 3)
		defer w.close()
		c := w.open()
		defer mustClose(t, c)
		for leader := range 3 {
			w.lead(leader, c)
			if writers, readers := w.writers(c), w.readers(c); !slices.Equal(writers, readers) {
				t.Errorf("with leader %d, a write went to %v and a read to %v", leader, writers, readers)
			}
		}
	})
}

func TestClient_WritesFollowTheLeader_ReadsStay(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := startCluster(t, 3)
		defer w.close()
		c := w.open(writeToLeader)
		defer mustClose(t, c)
		own := w.writers(c)
		for _, leader := range []int{0, 1, 2, 0} {
			w.lead(leader, c)
			if writers, readers := w.writers(c), w.readers(c); !slices.Equal(writers, []int{leader}) || !slices.Equal(readers, own) {
				t.Errorf("with leader %d, a write went to %v and a read to %v; want the read at %v", leader, writers, readers, own)
			}
		}
	})
}

func TestClient_LeaderAtLearnedAddress_IsNotDialed(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := startCluster(t, 3)
		defer w.close()
		c := w.open(writeToLeader, func(config *client.Config) { config.Addrs = []string{address(0)} })
		defer mustClose(t, c)
		w.lead(1, c)
		if dials := w.nodes[1].accepted.Load(); dials != 0 {
			t.Errorf("the leader was dialed %d times", dials)
		}
	})
}

// The followers still reach the leader, and name it.
func TestClient_LeaderFails_DelaysOneWrite(t *testing.T) {
	for name, fail := range map[string]func(*fakeNode){"down": (*fakeNode).close, "frozen": (*fakeNode).freeze} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := startCluster(t, 3)
				defer w.close()
				c := w.open(writeToLeader)
				defer mustClose(t, c)
				leader := (w.writers(c)[0] + 1) % 3
				w.lead(leader, c)
				fail(w.nodes[leader])
				first, err := inc(t.Context(), c, "k")
				if err != nil {
					t.Fatal(err)
				}
				for i := range int64(300) {
					began := time.Now()
					if n, err := inc(t.Context(), c, "k"); n != first+i+1 || err != nil || time.Since(began) > 50*time.Millisecond {
						t.Fatalf("write %d returns %d, %v after %v", i, n, err, time.Since(began))
					}
					time.Sleep(100 * time.Millisecond)
				}
			})
		})
	}
}

func TestClient_RealCluster_NodesNameTheLeader(t *testing.T) {
	r := startRealCluster(t, 3)
	defer r.close()
	for _, addr := range r.addrs {
		testkit.WaitFor(t, "the leader's address", func() error {
			if got, want := askCluster(t, addr), ":leader="+r.addrs[r.leader()]; !slices.Contains(got, want) {
				return fmt.Errorf("%s answers %q, want %s", addr, got, want)
			}
			return nil
		})
	}
}

// askCluster returns the answer to QUORATE CLUSTER.
func askCluster(t *testing.T, addr string) (fields []string) {
	t.Helper()
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, err := io.WriteString(conn, "QUORATE CLUSTER\r\n"); err != nil {
		t.Fatal(err)
	}
	answer, err := resp.NewReplyReader(conn, resp.DefaultReplyLimits()).Read()
	if err != nil {
		t.Fatal(err)
	}
	for _, field := range answer.List() {
		fields = append(fields, field.Text())
	}
	return fields
}
