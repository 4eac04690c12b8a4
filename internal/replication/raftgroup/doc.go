// Package raftgroup runs hashicorp/raft on one node. A [Group] is that node's part in one raft group. Only this package
// and its subpackages import hashicorp/raft.
//
// # What hashicorp/raft does
//
// hashicorp/raft v1.7.3, "raft" in all comments, is used unmodified. It elects a leader, with pre-votes. It replicates
// entries, decides when they are committed, and passes them to a state machine in order. It changes the configuration
// by one member at a time, and sends a snapshot to a member whose next entry has left the log. It calls five interfaces,
// which this package implements:
//
//	raft.LogStore       logStore, on the write-ahead log (package wal)
//	raft.StableStore    stableStore, which keeps the term and the vote in the same log
//	raft.SnapshotStore  package snapshots
//	raft.FSM            fsm, on package statemachine
//	raft.Transport      raftTransport, on package transport
//
// # What this package adds
//
// All additions stand in those implementations or around raft. A comment that depends on raft's behavior names raft's
// file and function, as in (raft.go: persistVote).
//
//   - Safety where raft has a known hazard. raft handles heartbeats concurrently with its main goroutine, writes a vote
//     in two steps, confirms leadership with old responses, and keeps entries that conflict with a snapshot.
//     hazards_internal_test.go lists all such hazards, each with its test.
//   - Checks of what members send. raft believes every message, so one member with a bug or an old copy of its disk could
//     damage the logs of all others.
//   - Faster writes. raft syncs the leader's disk before it sends an entry, and tells followers of a commit only with the
//     next append. Here the leader syncs while it sends, and announces each commit.
//   - Progress with slow disks and links. raft bounds its work by counts of entries and by fixed timeouts, after which it
//     starts again. Here work is bounded in bytes, and continues for as long as it advances.
//   - A choice of leader. raft keeps a leader for as long as its heartbeats are answered, and waits for an election
//     timeout after it has died. Here a leader that is slow, damaged or not preferred hands over to another voter, and a
//     leader whose process has exited is replaced immediately.
//   - Members whose disk is full or damaged, or that must never vote. raft does not know these conditions.
//
// # Guarantees
//
//   - A proposal succeeds only once a majority has its entry on disk and this node has applied it. Every error says
//     whether the entry may still be applied.
//   - This node serves reads as the leader only in a term whose no-op entry it has applied, and only after a majority has
//     confirmed that term (package readindex).
//   - A node whose disk fails stops. While its disk hangs, it takes no part in the group.
//   - A node whose state is damaged still votes and stores the log.
//   - One goroutine decides when a leader hands over, and to whom.
//
// The package does not know what an entry means. Package replica executes and retries calls, package batch collects them
// into entries, and package membership decides which members the group should have.
//
// # Files
//
// The group and its raft instance:
//
//	config.go            what the caller provides
//	group.go             Start, Close, and the goroutines of a group
//	instance.go          starts and stops one raft instance
//	supervisor.go        publishes changes of leadership, and restarts raft
//	bootstrap.go         the first entry and the first election of a new cluster
//	status.go            the role, the term and the indexes
//	health.go            whether this node can serve
//	logger.go            passes raft's messages to slog
//
// A write, in the order of its steps:
//
//	window.go            how many entries should be in flight
//	propose.go           hands an entry to raft, and waits for its outcome
//	log_store.go         stores the entry
//	async_append.go      why the leader may send the entry before its own sync has ended
//	log_reads.go         loads entries for sending and applying, bounded in bytes
//	pipeline.go          sends appends to a follower that keeps up
//	pipeline_idle.go     holds back appends without news
//	resend.go            sends appends to any other follower
//	fsm.go               applies committed entries, and installs snapshots
//	errors.go            the outcome of each error of raft
//
// A read:
//
//	noop.go              makes a new leader ready to serve
//	leader.go            who leads, and the confirmation by a voter
//	commit_index.go      the commit index, for readers and followers
//	committed.go         reads committed entries from the log
//
// Members:
//
//	members.go           reads and changes the configuration
//	observer.go          members that never vote
//	followers.go         what a leader knows of each member
//	check_in.go          a follower's regular report to its leader
//	stalled_members.go   finds the voters that store no entries
//
// Messages:
//
//	rpc.go               routes each method to the running raft instance
//	transport.go         raft.Transport, and its lifetime
//	transport_send.go    the RPCs that raft sends
//	transport_receive.go the RPCs that raft receives
//	check.go             refuses messages that no correct member sends
//	wire/                encodes messages, and checks their bodies
//	termlimit/           refuses implausibly high terms
//
// Elections and the choice of leader:
//
//	stable_store.go      stores the term and the vote
//	election.go          lets elections finish on slow disks
//	failover.go          replaces a leader whose process has exited
//	leader_monitor.go    finds out whether this leader is slow
//	placement.go         decides on a handover, with package leaderpolicy
//	probe.go             measures whether another voter would commit faster
//	bandwidth.go         measures whether another voter has a faster link
//	handover.go          carries out a handover
//	handover_notice.go   tells all members its reason
//
// Snapshots and disk space:
//
//	snapshot_loop.go     decides when to take a snapshot and to truncate the log
//	snapshot_queue.go    sends snapshots to observers in turn
//	space_wait.go        a leader waits for a follower whose disk is full
//	snapshots/           takes, sends, receives and installs snapshots
//	loghold/             keeps the entries that follow a snapshot in transit
//	spacegate/           a follower refuses what its disk cannot hold
//
// Damage and recovery:
//
//	damage.go            what a member with a damaged state still does
//	refill.go            replaces a damaged state by another member's state
//	log_repair.go        truncates the log past damaged entries
//	overwrite_guard.go   stops the node before a leader overwrites applied entries
//	log_end.go           how complete this log is, for a recovery after a loss of quorum
//
// # Tests
//
// The tests of this package run clusters in memory and in virtual time:
//
//	go test ./internal/replication/raftgroup/...
//
// The simulator adds random faults to whole nodes:
//
//	go test -tags=long ./internal/test/sim
package raftgroup
