package storage_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/internal/test/memdisk"
	"github.com/quorate/quorate/internal/test/testkit"
)

// fault makes the n-th I/O fail, and only that one, so that a retry would succeed.
type fault struct {
	countdown atomic.Int64
	op        atomic.Pointer[errorfs.Op]
}

// String implements errorfs.Injector.
func (f *fault) String() string { return "fault" }

// MaybeError implements errorfs.Injector.
func (f *fault) MaybeError(op errorfs.Op) error {
	if f.countdown.Add(-1) != 0 {
		return nil
	}
	f.op.Store(&op)
	return errDisk
}

// fatal reports whether the failed operation was a write or a sync, after which the store must
// acknowledge nothing.
func (f *fault) fatal() bool {
	switch f.op.Load().Kind {
	case errorfs.OpFileWrite, errorfs.OpFileWriteAt, errorfs.OpFileSync, errorfs.OpFileSyncData, errorfs.OpFileSyncTo:
		return true
	}
	return false
}

// TestStore_AnyOperationOfTheDiskFails runs the same steps again and again, and fails the first,
// the second, ... I/O. Afterwards the store must open at a committed state that includes everything
// flushed.
func TestStore_AnyOperationOfTheDiskFails(t *testing.T) {
	for n := int64(1); ; n += testkit.Size[int64](17, 1) {
		f := &fault{}
		f.countdown.Store(n)
		disk := memdisk.New()
		life := &life{disk: disk, states: map[uint64]model{0: {}}}
		var err error
		mustReturn(t, fmt.Sprintf("the run with fault %d", n), func() { err = life.untilFault(errorfs.Wrap(disk, f)) })
		// Background work may continue after the failure.
		operations := disk.Len()
		if f.op.Load() == nil {
			must(t, err)
			if n < 60 {
				t.Fatalf("only %d I/Os in the whole run, want 60 or more", n)
			}
			return
		}
		where := fmt.Sprintf("fault %d (%v %s)", n, f.op.Load().Kind, f.op.Load().Path)
		if err == nil && f.fatal() {
			t.Errorf("%s: no call returned an error", where)
		}
		for i, loss := range losses(uint64(n), 0, 1) {
			fs, err := disk.After(operations, loss)
			must(t, err)
			mustRecover(t, fs, life.states, life.minIndex(operations), fmt.Sprintf("%s, loss %d", where, i))
		}
	}
}

// untilFault runs the steps until one fails.
func (f *life) untilFault(fs vfs.FS) error {
	rng := rand.New(rand.NewPCG(3, 3))
	for range 2 {
		s, err := storage.Open(options(fs))
		if err != nil {
			return err
		}
		now := f.states[s.Meta().Index]
		for range 2 {
			entries := randomEntries(rng, s.Meta().Index+1, 4, 500)
			now = play(now, entries)
			f.states[entries[3].index] = now
			if err := errors.Join(apply(s, entries), s.Flush()); err != nil {
				return errors.Join(err, s.Close())
			}
			f.durable = append(f.durable, durableIndex{f.disk.Len(), s.Meta().Index})
		}
		if err := errors.Join(s.Err(), s.Close()); err != nil {
			return err
		}
	}
	return nil
}
