package quoratetest

import (
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/internal/types/index"
)

// startTime is the initial time of day. It is that of a testing/synctest bubble, so that a test can
// compare the two.
var startTime = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)

// offset is the time of day minus log time, which begins at 1.
var offset = logtime.Offset(startTime.UnixNano() - 1)

// NewTx returns a transaction on an empty state in memory, for tests that call Apply directly. Pass
// &tx.View to the Read method of a query. The revision is 1, and Now is midnight of 2000-01-01 UTC.
//
// Use NewLocal to test several commands, expiry, and commands that fail or exceed a limit.
func NewTx(t testing.TB, service *quorate.Service) *quorate.Tx {
	t.Helper()
	s := openStore(t)
	view := s.View()
	t.Cleanup(func() {
		view.Release()
		mustClose(t, s.Close())
	})
	state := storage.DataState{Batch: view.Begin()}
	info := bridge.Service(service).Info()
	index.Reconcile(state, slices.Concat(info.Indexes, info.Backfills))
	return bridge.NewTx(service, state, core.ApplyContext{Revision: 1, Time: 1, Offset: offset})
}

func openStore(t testing.TB) *storage.Store {
	t.Helper()
	s, err := storage.Open(storage.Options{FS: vfs.NewMem(), Dir: "state", Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatalf("open the state in memory: %v", err)
	}
	return s
}

func mustClose(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Errorf("close the state in memory: %v", err)
	}
}
