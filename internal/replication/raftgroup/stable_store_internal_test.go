package raftgroup

import (
	"errors"
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/quorate/quorate/internal/test/memdisk"
	"github.com/quorate/quorate/internal/test/seeds"
)

func stableOn(t testing.TB, fs vfs.FS) *stableStore {
	t.Helper()
	return newStableStore(mustWAL(t, fs), new(atomic.Bool))
}

func TestStableStore_Contract(t *testing.T) {
	s := stableOn(t, vfs.NewMem())
	term, err := s.GetUint64([]byte(keyTerm))
	if term != 0 || err != nil {
		t.Errorf("the first term is %d (%v)", term, err)
	}
	if candidate, err := s.Get([]byte(keyCandidate)); candidate != nil || err != nil {
		t.Errorf("the first candidate is %q (%v)", candidate, err)
	}
	mustSucceed(t, s.SetUint64([]byte(keyTerm), 3), s.SetUint64([]byte(keyVoteTerm), 3), s.Set([]byte(keyCandidate), []byte("n1")))
	term, err = s.GetUint64([]byte(keyTerm))
	voted, err2 := s.GetUint64([]byte(keyVoteTerm))
	candidate, err3 := s.Get([]byte(keyCandidate))
	mustSucceed(t, err, err2, err3)
	if term != 3 || voted != 3 || string(candidate) != "n1" {
		t.Errorf("term %d, vote of %d for %q", term, voted, candidate)
	}
	// raft compares this text.
	if _, err := s.Get([]byte("other")); err == nil || err.Error() != "not found" {
		t.Errorf("Get of an unknown key: %v", err)
	}
	if _, err := s.GetUint64([]byte("other")); err == nil || err.Error() != "not found" {
		t.Errorf("GetUint64 of an unknown key: %v", err)
	}
	if s.SetUint64([]byte("other"), 1) == nil || s.Set([]byte("other"), nil) == nil {
		t.Error("an unknown key was stored")
	}
}

func TestStableStore_TermNeverDecreases(t *testing.T) {
	fs := vfs.NewMem()
	s := stableOn(t, fs)
	mustSucceed(t, s.SetUint64([]byte(keyTerm), 5))
	if err := s.SetUint64([]byte(keyTerm), 4); err == nil {
		t.Error("the term decreased")
	}
	if s.term.Load() != 5 || s.log.Vote().Term != 5 {
		t.Errorf("the term is %d and on disk %d", s.term.Load(), s.log.Vote().Term)
	}
}

// This is H2: the node crashes at any point while raft writes a vote in two steps.
func TestStableStore_CrashWhileAVoteIsWritten(t *testing.T) {
	for seed := range seeds.From(t, 20) {
		c := memdisk.NewCrasher(seed)
		s := stableOn(t, c.FS())
		mustSucceed(t, s.SetUint64([]byte(keyTerm), 4), s.SetUint64([]byte(keyVoteTerm), 4), s.Set([]byte(keyCandidate), []byte("old")))
		mustSucceed(t, s.SetUint64([]byte(keyTerm), 6))
		var between *vfs.MemFS
		clones := c.During(func() {
			mustSucceed(t, s.SetUint64([]byte(keyVoteTerm), 6))
			between = c.Disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 100, RNG: c.RNG})
			mustSucceed(t, s.Set([]byte(keyCandidate), []byte("new")))
		})
		if len(clones) < 3 {
			t.Fatalf("only %d crashes: too few to prove anything", len(clones))
		}
		last := len(clones) - 1
		for i, disk := range append(clones, between) {
			vote := mustWAL(t, disk).Vote()
			got := fmt.Sprintf("%d for %s", vote.VotedTerm, vote.Candidate)
			if vote.Term != 6 || got != "4 for old" && got != "6 for new" || i == last && got != "6 for new" {
				t.Errorf("seed %d: after crash %d the term is %d and the vote %s", seed, i, vote.Term, got)
			}
		}
	}
}

func TestStableStore_WithFixedTerm(t *testing.T) {
	s := stableOn(t, vfs.NewMem())
	mustSucceed(t, s.SetUint64([]byte(keyTerm), 5))
	ran := false
	if !s.withFixedTerm(5, func() {
		ran = true
		// raft's heartbeat handler writes the current term.
		mustSucceed(t, s.SetUint64([]byte(keyTerm), 5))
		if s.changing.TryLock() {
			t.Error("the term could change while a heartbeat is handled")
		}
	}) || !ran {
		t.Error("withFixedTerm did not run f for the current term")
	}
	for _, term := range []uint64{4, 6} {
		if s.withFixedTerm(term, func() { t.Errorf("f ran for term %d", term) }) {
			t.Errorf("withFixedTerm ran f for term %d, but the current term is 5", term)
		}
	}
	s.changing.Lock()
	if s.withFixedTerm(5, func() { t.Error("f ran while the term changes") }) {
		t.Error("withFixedTerm returned true while the term changes")
	}
	s.changing.Unlock()
}

// raft would panic, so its goroutine ends.
func TestStableStore_FailedWrite(t *testing.T) {
	var broken atomic.Bool
	fs := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if broken.Load() && op.Kind.ReadOrWrite() == errorfs.OpIsWrite {
			return errorfs.ErrInjected
		}
		return nil
	}))
	s := stableOn(t, fs)
	mustSucceed(t, s.SetUint64([]byte(keyTerm), 1))
	broken.Store(true)
	if err := s.SetUint64([]byte(keyTerm), 2); !errors.Is(err, errorfs.ErrInjected) {
		t.Errorf("before raft runs the error is %v", err)
	}
	s.running.Store(true)
	returned, ended := false, make(chan struct{})
	go func() {
		defer close(ended)
		_ = s.SetUint64([]byte(keyTerm), 3)
		returned = true
	}()
	<-ended
	if returned || s.term.Load() != 1 {
		t.Errorf("SetUint64 returned (%v) and the term is %d", returned, s.term.Load())
	}
	if !s.changing.TryLock() {
		t.Error("the lock of the term is still held")
	}
	<-s.log.Failed()
}
