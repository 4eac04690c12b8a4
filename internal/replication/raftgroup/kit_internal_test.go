package raftgroup

import (
	"errors"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/internal/storage/wal"
)

func mustWAL(t testing.TB, fs vfs.FS) *wal.Log {
	t.Helper()
	l, err := wal.Open(wal.Options{FS: fs, Dir: "wal", Group: 1, SegmentBytes: 16 << 10})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := l.Close(); err != nil && l.Err() == nil {
			t.Error(err)
		}
	})
	return l
}

func mustSucceed(t testing.TB, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// syncPause blocks syncs.
type syncPause struct{ held atomic.Pointer[chan struct{}] }

func (p *syncPause) String() string { return "syncPause" }

// MaybeError implements errorfs.Injector.
func (p *syncPause) MaybeError(op errorfs.Op) error {
	if held := p.held.Load(); held != nil && op.Kind == errorfs.OpFileSyncData {
		<-*held
	}
	return nil
}

func (p *syncPause) block() (release func()) {
	held := make(chan struct{})
	p.held.Store(&held)
	return func() {
		p.held.Store(nil)
		close(held)
	}
}

var sender = raft.RPCHeader{ProtocolVersion: 3, ID: []byte("0000000000000001"), Addr: []byte("n1:7302")}
