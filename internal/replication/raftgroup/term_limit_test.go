package raftgroup_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/replication/raftgroup/snapshots"
	"github.com/quorate/quorate/internal/storage/wal"
)

// A majority gets a damaged term while a member is away. That member can return, and the cluster can be recovered.
func TestGroup_DamagedTerm(t *testing.T) {
	for _, term := range []uint64{1 << 31, 0xf800_0000, 0xf800_03e8, 0xffff_0000, 0xffff_ffff, 1<<32 + 2} {
		t.Run(fmt.Sprintf("%#x", term), func(t *testing.T) {
			inCluster(t, 3, func(t *testing.T, c *cluster) {
				c.converge(c.mustAdd(c.leader(), 1))
				c.stop(2)
				c.leader()
				port := c.impersonate(2)
				for i := range 2 {
					_, err := raftgroup.AskForVote(t.Context(), port, member(i), term, 0, 0, true)
					t.Logf("node %d answers: %v", i, err)
				}
				if err := port.Close(); err != nil {
					t.Fatal(err)
				}
				for i := range 6 {
					c.transferTo(i % 2)
				}
				c.start(2)
				c.converge(c.mustAdd(c.leader(), 1))
				if got := c.nodes[2].group.Status().Term; got > snapshots.TermMax-1<<20 {
					t.Errorf("no history can begin after the term %#x", got)
				}
			})
		})
	}
}

// Members whose stored terms are implausibly far apart agree on one again.
func TestGroup_DistantTerms(t *testing.T) {
	const near, far = snapshots.TermMax, snapshots.TermMax + 5000
	for name, terms := range map[string][]uint64{
		"one is behind":                {far, far, near},
		"one is ahead":                 {near, near, far},
		"one is empty":                 {far, far, 0},
		"the one behind has to vote":   {far, near},
		"all are far from one another": {near, far, far + 5000},
	} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, len(terms), func(t *testing.T, c *cluster) {
				c.converge(c.mustAdd(c.leader(), 1))
				c.close()
				for i, term := range terms {
					c.storeTerm(i, term)
					c.start(i)
				}
				c.until("all have a leader in one term", func() bool {
					for _, n := range c.nodes {
						if s := n.group.Status(); s.Leader.ID == "" || s.Term != c.nodes[0].group.Status().Term {
							return false
						}
					}
					return true
				})
				c.converge(c.mustAdd(c.leader(), 1))
			})
		})
	}
}

// The others refuse the term for good, so the member must name the cause itself.
func TestGroup_DamagedStoredTerm_IsReported(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		c.converge(c.mustAdd(c.leader(), 1))
		c.stop(2)
		c.storeTerm(2, 1<<32+2)
		c.start(2)
		c.mustAdd(c.leader(), 1)
		c.until("the member reports its term", func() bool {
			err := c.nodes[2].group.Health()
			return err != nil && strings.Contains(err.Error(), "4294967298") && strings.Contains(err.Error(), "empty data directory")
		})
		if err := c.nodes[0].group.LeaderRefusal(); err != nil {
			t.Errorf("a sound member reports: %v", err)
		}
	})
}

// storeTerm changes the term of a stopped node. The term 0 empties its disk.
func (c *cluster) storeTerm(i int, term uint64) {
	c.t.Helper()
	if term == 0 {
		c.nodes[i].disk = vfs.NewCrashableMem()
		return
	}
	log, err := wal.Open(wal.Options{FS: c.nodes[i].disk, Dir: "data/wal", Group: 1, SegmentBytes: 64 << 10})
	if err != nil {
		c.t.Fatal(err)
	}
	defer log.Close()
	vote := log.Vote()
	vote.Term = term
	if err := log.SaveVote(vote); err != nil {
		c.t.Fatal(err)
	}
}
