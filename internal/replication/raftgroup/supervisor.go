package raftgroup

import (
	"github.com/quorate/quorate/internal/base/cadence"
	"github.com/quorate/quorate/internal/replication/transport"
)

// The goroutine of supervise does what cannot be done on the goroutines of hashicorp/raft. It turns raft's observations, which
// must not block raft, into Group.Changed, Group.Term and one log line for each change of leadership. It restarts raft, which
// waits for those goroutines. And it fails the group when the write-ahead log has failed, whichever goroutine met the error.
//
// A signal only says that something may have changed, and several signals may arrive as one. So supervise reads raft's current
// role, term and leader each time, and also at regular intervals. Between Start and Close, only it replaces Group.current.

// supervise logs changes of leadership, restarts raft where that is necessary, and stops the node
// if its log has failed.
func (g *Group) supervise() {
	var last leadership
	for {
		select {
		case <-g.ctx.Done():
			return
		case <-g.config.WAL.Failed():
			g.fail(g.config.WAL.Err())
			return
		case <-g.restart:
			if err := g.restartRaft(); err != nil {
				g.fail(err)
				return
			}
		case <-g.observed:
		case <-cadence.After(g.config.ElectionTimeout / 4):
		}
		last = g.logChange(last)
	}
}

// leadership is what supervise logs changes of.
type leadership struct {
	role   Role
	term   uint64
	leader transport.Member
	// ledTerm is the newest term whose leader this node has known.
	ledTerm uint64
}

// logChange logs how leadership has changed since last, and returns the newest.
func (g *Group) logChange(last leadership) leadership {
	i := g.current.Load()
	if i == nil {
		return last
	}
	now := leadership{roleOf(i.raft.State()), i.raft.CurrentTerm(), g.Leader(), last.ledTerm}
	if now.leader.ID != "" && now.term != now.ledTerm {
		now.ledTerm = now.term
		g.config.Counters.LeaderChanges.Add(1)
	}
	if now == last {
		return last
	}
	log := g.config.Log
	if cause := g.observeLeader(i); cause != "" {
		log = log.With("reason", cause)
	}
	g.Term.Advance(now.term)
	g.notifyChanged()
	switch {
	case now.role == Leader && last.role != Leader:
		log.Info("this node became the leader", "term", now.term)
	case last.role == Leader && now.role != Leader:
		g.config.Log.Info("this node is no longer the leader", "term", now.term)
		g.dropSlowAppends()
		i.transport.wakePipelines()
	}
	switch {
	case now.role == Leader || now.leader == last.leader:
	case now.leader.ID == "":
		g.config.Log.Warn("there is no leader", "term", now.term)
	default:
		log.Info("another node is the leader", "leader", now.leader.ID, "peer", now.leader.Addr, "term", now.term)
	}
	return now
}

// requestRestart is called when the log has conflicted with a snapshot.
func (g *Group) requestRestart() {
	select {
	case g.restart <- struct{}{}:
	default: // a restart is pending
	}
}

// restartRaft replaces the raft instance by a new one, which reads the log and the snapshot again.
func (g *Group) restartRaft() error {
	g.config.Log.Warn("restarting raft inside the node", "reason", "the log conflicted with a snapshot")
	g.config.Counters.RaftRestarts.Snapshot.Add(1)
	i := g.current.Swap(nil)
	g.stopRaft(i)
	g.running.Store(false)
	if err := g.config.WAL.Err(); err != nil {
		return err
	}
	return g.startRaft()
}
