package raftgroup

import (
	"errors"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/internal/storage/wal"
)

// The keys under which raft stores its term and its vote.
const (
	keyTerm      = "CurrentTerm"
	keyVoteTerm  = "LastVoteTerm"
	keyCandidate = "LastVoteCand"
)

// stableStore implements raft.StableStore: it stores the current term and the vote in the WAL.
//
// raft writes a vote in two steps, first the term and then the candidate (raft.go: persistVote). A
// crash between them would leave the new term with the old candidate, who would then get the vote
// again without a check of its log (raft.go: requestVote). So the first step is kept in memory, and
// the second one writes both as one record.
//
// Before that, raft writes the new term by itself (raft.go: requestVote, electSelf). If the vote is
// foreseeable, it is written with the term, and raft's two steps then cost no sync.
//
// The store also makes it safe to handle heartbeats concurrently with raft, see withFixedTerm.
type stableStore struct {
	log     *wal.Log
	running *atomic.Bool
	// votedTerm is the first step of a vote, not written yet.
	votedTerm uint64
	// election foresees votes; nil until raft runs.
	election atomic.Pointer[election]
	// foreseen is true while the stored vote is one that raft has not cast yet. raft is told of no vote then: it would
	// treat the request as a duplicate, and not restart its timer. The WAL refuses a vote for another candidate.
	foreseen bool
	// saving is true while a new term is written.
	saving atomic.Bool

	// changing is held while the term changes. Heartbeats share it, and never wait for it.
	changing sync.RWMutex
	// term is the current term, durable. It changes only while changing is held.
	term atomic.Uint64
}

func newStableStore(log *wal.Log, running *atomic.Bool) *stableStore {
	s := &stableStore{log: log, running: running}
	s.term.Store(log.Vote().Term)
	return s
}

// withFixedTerm runs f while term is the current term and cannot change. If the current term is
// another one or is about to change, it returns false without running f.
//
// raft handles heartbeats on the goroutine of the connection, concurrently with its main goroutine
// (net_transport.go: handleCommand; raft.go: processHeartbeat), and both write the term. Within f
// that is harmless: the heartbeat handler can only write the term that is stored already.
func (s *stableStore) withFixedTerm(term uint64, f func()) bool {
	if !s.changing.TryRLock() {
		return false
	}
	defer s.changing.RUnlock()
	if s.term.Load() != term {
		return false
	}
	f()
	return true
}

// SetUint64 implements raft.StableStore.
func (s *stableStore) SetUint64(key []byte, n uint64) error {
	switch string(key) {
	case keyTerm:
		return s.setTerm(n)
	case keyVoteTerm:
		s.votedTerm = n
		return nil
	}
	return fmt.Errorf("raft stores a number under unknown key %q", key)
}

// setTerm makes a term durable. A term never decreases.
func (s *stableStore) setTerm(term uint64) error {
	// Checked first and without the lock: a heartbeat handler calls this within withFixedTerm,
	// which holds the lock already.
	if term == s.term.Load() {
		return nil
	}
	s.changing.Lock()
	defer s.changing.Unlock()
	if term < s.term.Load() {
		return fmt.Errorf("raft decreases the term from %d to %d", s.term.Load(), term)
	}
	if err := s.saveTerm(term); err != nil {
		return err
	}
	s.term.Store(term)
	return nil
}

// saveTerm writes a new term, and the vote in it if that is foreseeable.
func (s *stableStore) saveTerm(term uint64) error {
	vote := s.log.Vote()
	vote.Term = term
	s.foreseen = false
	if e := s.election.Load(); e != nil {
		defer e.noteSave(time.Now())
		if candidate := e.candidateFor(term); candidate != nil {
			vote.VotedTerm = term
			vote.Candidate = candidate
			s.foreseen = true
		}
	}
	s.saving.Store(true)
	defer s.saving.Store(false)
	return s.save(vote)
}

// Set implements raft.StableStore.
func (s *stableStore) Set(key, value []byte) error {
	if string(key) != keyCandidate {
		return fmt.Errorf("raft stores bytes under unknown key %q", key)
	}
	vote := s.log.Vote()
	vote.VotedTerm = s.votedTerm
	vote.Candidate = value
	s.foreseen = false
	return s.save(vote)
}

// save writes the record. raft panics if its term cannot be saved (raft.go: setCurrentTerm). So its
// goroutine ends here instead, and the group stops because the WAL has failed.
func (s *stableStore) save(vote wal.Vote) error {
	err := s.log.SaveVote(vote)
	if err != nil && s.running.Load() && s.log.Err() != nil {
		runtime.Goexit()
	}
	return err
}

// Get implements raft.StableStore.
func (s *stableStore) Get(key []byte) ([]byte, error) {
	if string(key) != keyCandidate {
		return nil, errNotFound
	}
	return s.log.Vote().Candidate, nil
}

// GetUint64 implements raft.StableStore.
func (s *stableStore) GetUint64(key []byte) (uint64, error) {
	switch string(key) {
	case keyTerm:
		return s.log.Vote().Term, nil
	case keyVoteTerm:
		if s.foreseen {
			return 0, nil
		}
		return s.log.Vote().VotedTerm, nil
	}
	return 0, errNotFound
}

// errNotFound has the text that raft compares with (api.go: NewRaft; raft.go: requestVote).
var errNotFound = errors.New("not found")
