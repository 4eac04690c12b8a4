package statemachine

import (
	"context"
	"fmt"
	"log/slog"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/internal/base/share"
	"github.com/quorate/quorate/internal/storage"
)

// A query that reads much waits for a turn, whatever it was asked with. A short one does not.
func TestLimitedView_LongQueriesTakeTurns(t *testing.T) {
	s, err := storage.Open(storage.Options{FS: vfs.NewMem(), Dir: "state", Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	before := s.View()
	batch := before.Begin()
	key := func(i int) []byte { return fmt.Appendf(nil, "key%03d", i) }
	for i := range 200 {
		batch.Set(storage.Data, key(i), nil)
	}
	batch.Set(storage.Data, []byte("collection"), make([]byte, 32<<10))
	batch.Accept()
	if err := batch.Commit(storage.Meta{Index: 1, Revision: 1}); err != nil {
		t.Fatal(err)
	}
	before.Release()
	view := s.View()
	defer view.Release()
	for _, c := range []struct {
		name  string
		query func(l *limitedView)
		long  bool
	}{
		{"one key", func(l *limitedView) { l.Get(key(0)) }, false},
		{"200 keys", func(l *limitedView) {
			for i := range 200 {
				l.Get(key(i))
			}
		}, true},
		{"a scan", func(l *limitedView) {
			for range l.Scan(nil, nil) {
			}
		}, true},
		{"a collection", func(l *limitedView) { l.Get([]byte("collection")) }, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			turns := share.NewTurns()
			others := make([]share.Work, max(1, runtime.GOMAXPROCS(0)-1))
			for i := range others {
				others[i] = turns.Work()
				others[i].Add(1 << 20)
			}
			var ended atomic.Bool
			go func() {
				l := limitedView{View: view, timeout: time.Hour, work: turns.Work()}
				defer l.work.Pause()
				c.query(&l)
				ended.Store(true)
			}()
			synctest.Wait()
			if ended.Load() == c.long {
				t.Errorf("%s: needs a turn: %v, want %v", c.name, !c.long, c.long)
			}
			for i := range others {
				others[i].Pause()
			}
			time.Sleep(time.Second)
			if !ended.Load() {
				t.Errorf("%s: gets no turn", c.name)
			}
		})
	}
}

// The queries of this module have no supervisor, so their reads check the overtime.
func TestLimitedView_UnsupervisedQueryEndsAtItsDeadline(t *testing.T) {
	s, err := storage.Open(storage.Options{FS: vfs.NewMem(), Dir: "state", Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	view := s.View()
	defer view.Release()
	const almost = QueryTimeMax - 300*time.Millisecond // a client allows no more
	for deadline, want := range map[time.Duration]time.Duration{time.Millisecond: time.Second, 5 * time.Second: 5 * time.Second, almost: almost, time.Hour: QueryTimeMax} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), deadline)
			defer cancel()
			l := &limitedView{View: view, timeout: time.Hour, overtime: overtime{Asker: Asker{Context: ctx}, after: time.Second}}
			began := time.Now()
			defer func() {
				if took := time.Since(began); recover() == nil || l.aborted.Load() == nil || took < want || took > want+time.Second/4 {
					t.Errorf("with a deadline of %v, the query has ended after %v", deadline, took)
				} else if err := l.overtime.reasonToEnd(time.Now()); strings.Contains(err.Error(), "more time") != (deadline < almost) {
					t.Errorf("with a deadline of %v, the error is %v", deadline, err)
				}
			}()
			for ; time.Since(began) < 2*QueryTimeMax; time.Sleep(time.Millisecond) {
				l.step(nil)
			}
		})
	}
}
