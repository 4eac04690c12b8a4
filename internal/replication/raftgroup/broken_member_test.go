package raftgroup_test

import (
	"context"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/test/testkit"
)

// brokenMember is a member that sends what a correct member never sends.
type brokenMember struct {
	*testing.T
	*cluster
	leader, follower, other int
	port                    *transport.Transport // in the name of the leader
	status                  raftgroup.Status
	previous                raft.Log // the last entry, which all have
}

// to sends an append to a node and returns why it was refused.
func (b *brokenMember) to(node int, last uint64, commit bool, entries ...*raft.Log) error {
	b.Helper()
	req := &raft.AppendEntriesRequest{Term: b.status.Term, PrevLogEntry: b.previous.Index, PrevLogTerm: b.previous.Term, Entries: entries}
	if commit {
		req.LeaderCommitIndex = math.MaxUint64 // wire.EncodeAppend limits it
	}
	success, err := raftgroup.Append(b.Context(), b.port, member(node), req, last)
	if success {
		b.Error("the append was accepted")
	}
	return err
}

// next returns an entry that would follow.
func (b *brokenMember) next(data []byte) *raft.Log {
	return raftgroup.Seal(&raft.Log{Index: b.previous.Index + 1, Term: b.status.Term, Data: data})
}

// One wrong message of a member stops no node and does not keep the cluster from going on, neither at
// once nor after a restart.
func TestGroup_BrokenMember(t *testing.T) {
	testkit.Long(t)
	noOp := func(b *brokenMember) []byte { return (&entry.Header{NoOp: true, Term: b.status.Term}).Append(nil) }
	for _, tt := range []struct {
		name string
		send func(b *brokenMember) error
		want string
	}{
		{"a vote in the highest term", func(b *brokenMember) error {
			for _, to := range []int{b.follower, b.other, b.leader} {
				if _, err := raftgroup.AskForVote(b.Context(), b.port, member(to), math.MaxUint64, 0, 0, true); err == nil {
					b.Errorf("node %d answered", to)
				}
			}
			return b.to(b.follower, 0, false, &raft.Log{})
		}, "a correct member never"},
		{"a gap before an entry", func(b *brokenMember) error {
			e := b.next(noOp(b))
			e.Index += 1_000_000
			return b.to(b.follower, 0, false, raftgroup.Seal(e))
		}, "where entry"},
		{"an entry of a later term than its leader", func(b *brokenMember) error {
			e := b.next(noOp(b))
			e.Term++
			return b.to(b.follower, 0, false, raftgroup.Seal(e))
		}, "where entry"},
		{"a committed entry that cannot be merged", func(b *brokenMember) error {
			return b.to(b.follower, 0, true, b.next([]byte("no entry of this version")))
		}, "cannot be merged"},
		{"an entry with a flipped bit", func(b *brokenMember) error {
			e := b.next(noOp(b))
			e.Data[len(e.Data)-1] ^= 1
			return b.to(b.follower, 0, true, e)
		}, "has checksum"},
		{"an entry of an unknown type", func(b *brokenMember) error {
			e := b.next(nil)
			e.Type = 77
			return b.to(b.follower, 0, true, raftgroup.Seal(e))
		}, "has type 77"},
		{"a configuration with an invalid member", func(b *brokenMember) error {
			e := b.next(raft.EncodeConfiguration(raft.Configuration{Servers: []raft.Server{{ID: "x", Address: "x"}}}))
			e.Type = raft.LogConfiguration
			return b.to(b.follower, 0, true, raftgroup.Seal(e))
		}, "a configuration with the member"},
		{"an append to the leader itself", func(b *brokenMember) error {
			return b.to(b.leader, 0, true, b.next(noOp(b)))
		}, "this node itself leads"},
		{"a log that ends before entries that were merged", func(b *brokenMember) error {
			return b.to(b.follower, 1, false)
		}, "the leader does not have entry 2"},
		{"another term for an entry that was merged", func(b *brokenMember) error {
			b.previous.Term--
			return b.to(b.follower, 0, false)
		}, "the leader does not have entry"},
		{"a snapshot that stalls", func(b *brokenMember) error {
			var servers []raft.Server
			for i := range b.nodes {
				servers = append(servers, raft.Server{ID: raft.ServerID(member(i).ID), Address: raft.ServerAddress(member(i).ID)})
			}
			ctx, cancel := context.WithCancel(b.Context())
			stalled := make(chan error)
			go func() {
				stalled <- raftgroup.StallSnapshot(ctx, b.port, member(b.follower), b.status.Term, b.previous.Index, servers)
			}()
			b.mustAdd(b.leader, 1)
			time.Sleep(time.Minute)
			if s := b.nodes[b.follower].group.Status(); s.CommitIndex < b.nodes[b.leader].group.Status().CommitIndex || s.Leader.ID == "" {
				b.Errorf("the follower still waits after a minute: %+v", s)
			}
			cancel()
			return <-stalled
		}, "no answer"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			inCluster(t, 3, func(t *testing.T, c *cluster) {
				b := &brokenMember{T: t, cluster: c, leader: c.leader()}
				b.follower, b.other = (b.leader+1)%3, (b.leader+2)%3
				c.mustAdd(b.leader, 3)
				c.converge(3)
				b.status = c.nodes[b.leader].group.Status()
				last, err := c.nodes[b.leader].log.Entry(b.status.LastIndex)
				if err != nil {
					t.Fatal(err)
				}
				b.previous = raft.Log{Index: last.Index, Term: last.Term}
				b.port = c.impersonate(b.leader)
				if err := tt.send(b); err == nil || !strings.Contains(err.Error(), tt.want) {
					t.Errorf("the node answers %v, want %q", err, tt.want)
				}
				if err := b.port.Close(); err != nil {
					t.Error(err)
				}
				time.Sleep(10 * electionTimeout)
				sum := c.mustAdd(c.leader(), 3)
				c.converge(sum)
				for i, n := range c.nodes {
					if err := n.group.Err(); err != nil {
						t.Errorf("node %d: %v", i, err)
					}
					c.stop(i)
				}
				for i := range c.nodes {
					c.start(i)
				}
				c.mustAdd(c.leader(), 1)
				c.converge(sum + 1)
				if term := c.nodes[0].group.Status().Term; term > 100 {
					t.Errorf("the term is %d", term)
				}
			})
		})
	}
}
