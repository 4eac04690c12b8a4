package raftgroup

import (
	"cmp"
	"context"
	"log/slog"
	"math"
	"time"

	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/internal/replication/raftgroup/snapshots"
	"github.com/quorate/quorate/internal/replication/raftgroup/spacegate"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/stats"
	"github.com/quorate/quorate/internal/storage/stall"
	"github.com/quorate/quorate/internal/storage/wal"
)

// Config configures a group. The caller closes WAL, Machine and the transport of RPC after the
// group.
type Config struct {
	Self      transport.NodeID
	RPC       *RPC
	WAL       *wal.Log
	Snapshots *snapshots.Store
	Machine   *statemachine.Machine
	Log       *slog.Logger
	// InitialMembers are the members of a new cluster, including this node, in the same order on
	// all of them. They are ignored if the node has an entry or a snapshot.
	InitialMembers []transport.NodeID
	// Locate returns the address of a member, "" if it is unknown. It is called for each RPC,
	// because a member may move.
	Locate func(transport.NodeID) string
	// SetStoredIndex is called when a member, which may be this node, has the committed log up to
	// an index on its disk. It is called for each append and must not block. May be nil.
	SetStoredIndex func(member transport.NodeID, index uint64)
	// KnownCommit is a commit index that this node knew before it was restarted. The state alone
	// may not show it, if it was not flushed.
	KnownCommit uint64
	// Removed is called with the members that a committed configuration no longer has. It must not
	// block. May be nil.
	Removed func([]transport.NodeID)
	// NeverVote is true if this node wants no vote: see observer.go. NeverVotes reports the same of any member, as far as
	// this node has heard. It must not block, and may be nil.
	NeverVote  bool
	NeverVotes func(transport.NodeID) bool
	// ElectionTimeout is how long a follower waits for its leader.
	ElectionTimeout time.Duration
	// Priority makes leadership move to this node from one with a lower priority.
	Priority int
	// Stall watches the file system of WAL and Snapshots. May be nil: then a read that hangs is not noticed.
	Stall *stall.Watchdog
	// SpaceGate limits what this node stores as a follower. May be nil.
	SpaceGate *spacegate.Gate
	// SnapshotEntries is the number of entries after which a snapshot is taken, TrailingEntries how
	// many of them stay in the log.
	SnapshotEntries, TrailingEntries uint64
	// LogRetention is how long entries stay in the log at least, whatever their number, up to the size that
	// RetainedBytesMax returns. That is required unless LogRetention is 0.
	LogRetention     time.Duration
	RetainedBytesMax func() int64
	// LogBytes is the size of the log at which a snapshot is taken, regardless of the number of
	// entries, unless members hold the log (package loghold). Default: 128 MiB.
	LogBytes int64
	// LogBytesThatFit, if not nil, replaces LogBytes while its result is smaller. It must not block.
	LogBytesThatFit func() int64
	// HeldBytesMax returns the size that the log may reach while members hold it. If it is nil, there is no limit.
	HeldBytesMax func() int64
	// PrepareTerm is called in each term that this node leads, after the no-op entry of the term
	// was applied. The node serves as the leader once it has returned nil. Its context ends when
	// the node no longer leads the term. May be nil.
	PrepareTerm func(ctx context.Context, term uint64, otherVoters []transport.Member) error
	// Appended is called before the entries from first to last are appended to the log, in order.
	// It must not block. May be nil.
	Appended func(first, last uint64)
	// Counters counts snapshots, changes of the leader and restarts of raft. May be nil.
	Counters *stats.Counters
	// Failed is called once if the group has to stop.
	Failed func(error)
}

// setDefaults fills in the optional fields that the group uses without a check.
func (c *Config) setDefaults() {
	if c.SetStoredIndex == nil {
		c.SetStoredIndex = func(transport.NodeID, uint64) {}
	}
	if c.Removed == nil {
		c.Removed = func([]transport.NodeID) {}
	}
	if c.NeverVotes == nil {
		c.NeverVotes = func(transport.NodeID) bool { return false }
	}
	if c.NeverVote {
		// This node may still have a vote from earlier times. A leader cannot give up its own vote, so any other voter
		// should lead.
		c.Priority = math.MinInt + 1
	}
	c.Counters = cmp.Or(c.Counters, new(stats.Counters))
	c.LogBytes = cmp.Or(c.LogBytes, logBytesDefault)
}

// slowThreshold returns the longest delay that does not count as slow: a quarter of the election timeout.
func (c *Config) slowThreshold() time.Duration { return c.ElectionTimeout / stall.ChecksPerTimeout }

// member returns a member with its address.
func (c *Config) member(id raft.ServerID) transport.Member {
	return transport.Member{ID: transport.NodeID(id), Addr: c.Locate(transport.NodeID(id))}
}
