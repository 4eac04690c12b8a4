package storage_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/quorate/quorate/internal/storage"
)

func TestReadAhead_IsColdOnlyAfterSeveralSlowLookups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var delay time.Duration // of the next read
		reads := 0
		o := options(errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind == errorfs.OpFileReadAt && delay > 0 {
				time.Sleep(delay)
				reads++
			}
			return nil
		})))
		o.CacheBytes = 1 << 20 // all of it is reserved for Pebble's memtable, so each lookup reads
		s, err := storage.Open(o)
		must(t, err)
		defer mustClose(t, s)
		for i := range 10 {
			mustPut(t, s, uint64(i+1), fmt.Sprint(i), strings.Repeat("r", 5000))
		}
		must(t, s.Flush())
		time.Sleep(time.Second) // Pebble reads the statistics of its tables

		view := s.View()
		defer view.Release()
		ahead := view.ReadAhead()
		delay = 20 * time.Millisecond // as if the goroutine had waited for a processor
		view.Get([]byte("7"))
		if ahead.Cold() != nil {
			t.Error("one slow lookup makes the state cold")
		}
		view.Get([]byte("3"))
		before := reads
		if value, _ := view.Get([]byte("7")); len(value) != 5000 || reads != before {
			t.Errorf("a repeated lookup returns %d bytes after %d reads", len(value), reads-before)
		}
		if view.Get([]byte("1")); ahead.Cold() == nil {
			t.Error("three slow lookups leave the state warm")
		}
		delay = 0
	})
}
