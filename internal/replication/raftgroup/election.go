package raftgroup

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/internal/base/backoff"
	"github.com/quorate/quorate/internal/base/invariant"
	"github.com/quorate/quorate/internal/replication/raftgroup/wire"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/storage/stall"
)

// raft gives an election one to two election timeouts, and then starts another one in which every disk must sync again
// (raft.go: runCandidate). With slow disks none would finish. These rules prevent that, and change nothing while disks
// are fast:
//
//   - A vote is stored together with its term.
//   - A candidate waits for a voter that is still alive, and for its own disk.
//   - A node that stores a vote supports no other candidate, and a slow node lets a candidate that it supports go first.

// voteTimeouts bounds the wait for a live voter, in election timeouts: the two syncs of a vote and the sync of an
// earlier append, none of which hangs.
const voteTimeouts = 3 * stall.HangTimeouts

var errVoting = errors.New("an election is in progress")

// election adapts the elections of one raft instance to slow disks.
type election struct {
	config *Config
	stall  *stall.Watchdog
	// raft is nil until the instance runs.
	raft atomic.Pointer[raft.Raft]
	// request is the newest request for a vote that raft has begun to handle; may be nil.
	request atomic.Pointer[raft.RequestVoteRequest]
	// supported is when this node last granted a pre-vote; may be nil.
	supported atomic.Pointer[time.Time]
	// saved is the last write of a term; may be nil.
	saved atomic.Pointer[termWrite]
	// queued counts the requests that wait for raft.
	queued atomic.Int32

	// reloading is held while raft's configuration is changed.
	reloading sync.Mutex
}

// candidateFor returns the member for which this node votes in a term that raft is about to adopt, or nil. raft calls it
// on its main goroutine, so the log cannot change meanwhile.
func (e *election) candidateFor(term uint64) []byte {
	if e.raft.Load().State() == raft.Candidate { // before it adopts the term of another node, raft becomes a follower
		return []byte(wire.AddressOf(e.config.Self))
	}
	req := e.request.Load()
	if req == nil || req.Term != term {
		return nil
	}
	last := e.config.WAL.LastIndex()
	summary, _ := e.config.WAL.Summary(last)
	snapshot, snapshotTerm := e.config.Snapshots.Last()
	theirs := LogEnd{Term: req.LastLogTerm, Index: req.LastLogIndex}
	if theirs.Index == 0 || theirs.Compare(LogEnd{Term: summary.Term, Index: last}) < 0 || theirs.Compare(LogEnd{Term: snapshotTerm, Index: snapshot}) < 0 {
		return nil
	}
	return req.Addr
}

// termWrite is a write of a new term, which describes the disk for termWriteTimeouts election timeouts.
type termWrite struct{ began, ended time.Time }

const termWriteTimeouts = 60

// noteSave is called when a new term has been written.
func (e *election) noteSave(began time.Time) {
	e.saved.Store(&termWrite{began, time.Now()})
	e.fitTimer()
}

// diskTime returns how long this node expects to need for storing a vote; 0 if that is negligible.
func (e *election) diskTime() time.Duration {
	took := 2 * e.stall.Sustained(e.config.slowThreshold())
	if w := e.saved.Load(); w != nil && time.Since(w.ended) < termWriteTimeouts*e.config.ElectionTimeout {
		took = max(took, w.ended.Sub(w.began))
	}
	if took < e.config.slowThreshold() {
		return 0
	}
	return min(took, 2*stall.HangTimeouts*e.config.ElectionTimeout)
}

// fitTimer makes the timer of a candidate allow for its own disk.
func (e *election) fitTimer() {
	r := e.raft.Load()
	if r == nil {
		return
	}
	extended := r.ReloadableConfig().ElectionTimeout-e.config.ElectionTimeout >= e.config.slowThreshold()
	if extended || e.diskTime() > 0 {
		e.restartTimer()
	}
}

// restartTimer gives a candidate a new election timeout, plus its diskTime. raft restarts its timer if the election
// timeout has changed, and looks at that only when the heartbeat timeout is lowered (api.go: ReloadConfig).
func (e *election) restartTimer() {
	r := e.raft.Load()
	if r == nil || r.State() != raft.Candidate {
		return
	}
	e.reloading.Lock()
	defer e.reloading.Unlock()
	c := r.ReloadableConfig()
	distinct := (c.ElectionTimeout + 1) % time.Microsecond
	c.ElectionTimeout = (e.config.ElectionTimeout + e.diskTime()).Truncate(time.Microsecond) + time.Microsecond + distinct
	e.reload(c)
}

// expireTimer makes a follower check immediately whether it has heard from a leader, and ask for pre-votes if not (raft.go:
// runFollower).
func (e *election) expireTimer() {
	e.reloading.Lock()
	defer e.reloading.Unlock()
	c := e.raft.Load().ReloadableConfig()
	c.ElectionTimeout++ // it may not be below the heartbeat timeout
	e.reload(c)
}

// reload gives raft a configuration, and wakes its main goroutine. The caller holds reloading.
func (e *election) reload(c raft.ReloadableConfig) {
	// raft wakes only when its heartbeat timeout is lowered, so the timeout is first raised by a nanosecond.
	for _, timeout := range []time.Duration{e.config.ElectionTimeout + 1, e.config.ElectionTimeout} {
		c.HeartbeatTimeout = timeout
		err := e.raft.Load().ReloadConfig(c)
		invariant.Must(err == nil, "raft accepts a longer election timeout: %v", err)
	}
}

// defers reports whether a candidate that this node supports may still be storing its own vote, if its disk is as slow as
// the local one. A second candidate would split the votes.
func (e *election) defers() bool {
	supported := e.supported.Load()
	return supported != nil && time.Since(*supported) < e.diskTime()*5/4
}

// queuedVotesMax bounds election.queued: a vote and a pre-vote from each of eight other members.
const queuedVotesMax = 16

// dispatchVote is dispatch that does not block the connection while raft waits for the disk. The candidate uses that
// connection to see that this node is alive.
func (t *raftTransport) dispatchVote(in *incoming, command any, done func(response any) error) error {
	queued := &t.election.queued
	if queued.Add(1) > queuedVotesMax {
		queued.Add(-1)
		return errVoting
	}
	started := t.start(func() {
		defer queued.Add(-1)
		if err := t.dispatch(in, command, done); err != nil {
			in.reply(nil, err)
		}
	})
	if !started {
		return errNotRunning
	}
	return nil
}

// askForPreVote ignores a voter whose round trip exceeds the election timeout. A leader that needs such a voter steps down
// before its first commit (raft.go: checkLeaderLease), so electing it would only delay the other candidates.
func (t *raftTransport) askForPreVote(id raft.ServerID, body []byte) ([]byte, error) {
	began := time.Now()
	answer, err := t.callVoter(id, transport.MethodPreVote, body)
	if err == nil && time.Since(began) > t.config.ElectionTimeout {
		err = t.ping(id) // the cause may also be the voter's disk, or a new connection
	}
	return answer, err
}

// ping fails unless a member answers within an election timeout. The answer does not wait for its disk.
func (t *raftTransport) ping(id raft.ServerID) error {
	_, err := t.callControl(id, transport.MethodConfirm, wire.EncodeTerm(0))
	return err
}

// askForVote repeats a request that fails while the election lasts. Otherwise a slow voter would extend an election in
// which a voter that has just started takes no part.
func (t *raftTransport) askForVote(id raft.ServerID, term uint64, body []byte) ([]byte, error) {
	began := time.Now()
	timeout := t.config.ElectionTimeout
	for {
		answer, err := t.callVoter(id, transport.MethodVote, body)
		if err == nil || time.Since(began) > voteTimeouts*timeout || !backoff.Sleep(t.ctx, timeout/2) || !t.campaigns(term) {
			return answer, err
		}
	}
}

func (t *raftTransport) campaigns(term uint64) bool {
	state := t.raft.Load()
	return state != nil && (*state).State() == raft.Candidate && t.stable.term.Load() == term
}

// callVoter asks for a vote or a pre-vote. The call and the election continue while the voter shows that it is alive.
func (t *raftTransport) callVoter(id raft.ServerID, method transport.Method, body []byte) ([]byte, error) {
	began := time.Now()
	timeout := t.config.ElectionTimeout
	term := t.stable.term.Load()
	ctx, stop := t.while(timeout/2, func(call context.Context) bool {
		waits := t.ping(id) == nil && call.Err() == nil && t.stable.term.Load() == term && time.Since(began) < voteTimeouts*timeout
		if waits && method == transport.MethodVote { // a pre-vote stores nothing, so the next round loses no work
			t.election.restartTimer()
		}
		return waits
	})
	defer stop()
	return t.call(ctx, id, transport.Control, method, body)
}
