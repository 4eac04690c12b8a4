package localdata_test

import (
	"errors"
	"runtime"
	"testing"
	"time"
	"weak"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/replication/localdata"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/internal/storage/wal"
	"github.com/quorate/quorate/internal/sys/platform"
	"github.com/quorate/quorate/internal/test/testkit"
)

// The test merges an entry that the log does not have, so only Close can have stored it.
func TestData_Close_FlushesUnlessAborted(t *testing.T) {
	for _, tt := range []struct {
		abort  bool
		index  uint64
		logEnd error
	}{{false, 1, wal.ErrCorrupt}, {true, 0, nil}} {
		config := localdata.Config{
			Group: 1, Service: quorate.Define("bank"), Dir: "data", CallTimeout: time.Minute,
			Platform: platform.Platform{FS: vfs.NewMem(), SegmentBytes: 64 << 10}.WithDefaults(),
		}
		err := localdata.Use(config, func(d *localdata.Data) error {
			_, err := d.Machine.Merge([]statemachine.Entry{{Index: 1, Term: 1, Data: statemachine.NoOpAfterGap(1, 0)}})
			if tt.abort {
				d.Abort()
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
		var index uint64
		err = localdata.Use(config, func(d *localdata.Data) error {
			index = d.Machine.Meta().Index
			return d.CheckLogEnd()
		})
		if index != tt.index || !errors.Is(err, tt.logEnd) {
			t.Errorf("aborted %v: got index %d and %v, want %d and %v", tt.abort, index, err, tt.index, tt.logEnd)
		}
	}
}

func TestData_Open_FreesThePreview(t *testing.T) {
	var state weak.Pointer[storage.Store]
	config := localdata.Config{
		Group: 1, Service: quorate.Define("bank"), Dir: "data", CallTimeout: time.Minute,
		Platform: platform.Platform{FS: vfs.NewMem(), SegmentBytes: 64 << 10}.WithDefaults(),
		Check: func(preview *localdata.Data) error {
			state = weak.Make(preview.Machine.Store())
			return nil
		},
	}
	err := localdata.Use(config, func(*localdata.Data) error {
		for deadline := time.Now().Add(testkit.Timeout); state.Value() != nil; runtime.GC() {
			if time.Now().After(deadline) {
				return errors.New("the read-only state is still in memory")
			}
		}
		return nil
	})
	if err != nil || state == (weak.Pointer[storage.Store]{}) {
		t.Fatalf("got %v, and the preview %v", err, state)
	}
}
