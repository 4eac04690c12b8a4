package storage_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/internal/test/seeds"
	"github.com/quorate/quorate/internal/test/testkit"
)

// faulty is a store on a disk that fails once broken is set.
type faulty struct {
	*storage.Store
	fs       vfs.FS
	broken   atomic.Bool
	reported chan error
}

var errDisk = errors.New("the disk is broken")

// mustOpenFaulty opens a store whose disk fails operations of one kind once it is broken.
func mustOpenFaulty(t *testing.T, under vfs.FS, kind errorfs.OpReadWrite) *faulty {
	t.Helper()
	f := &faulty{reported: make(chan error, 10)}
	f.fs = errorfs.Wrap(under, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if f.broken.Load() && op.Kind.ReadOrWrite() == kind {
			return errDisk
		}
		return nil
	}))
	o := options(f.fs)
	o.Failed = func(err error) { f.reported <- err }
	var err error
	f.Store, err = storage.Open(o)
	must(t, err)
	// Pebble retries a failed flush without a pause, even when the store is closed.
	t.Cleanup(func() { f.broken.Store(false) })
	return f
}

// mustReturn fails the test if run does not return.
func mustReturn(t *testing.T, what string, run func()) {
	t.Helper()
	done := make(chan struct{})
	go func() {
		defer close(done)
		run()
	}()
	select {
	case <-done:
	case <-time.After(testkit.Timeout):
		t.Fatalf("%s does not return", what)
	}
}

// mustHaveFailed checks that the store reported its failure exactly once, returns it from Err, and
// does not hang.
func (f *faulty) mustHaveFailed(t *testing.T) {
	t.Helper()
	select {
	case err := <-f.reported:
		if !strings.Contains(err.Error(), errDisk.Error()) {
			t.Errorf("reported %v", err)
		}
	case <-time.After(testkit.Timeout):
		t.Fatal("the store does not report the broken disk")
	}
	if f.Err() == nil {
		t.Error("Err() is nil on a broken disk")
	}
	mustReturn(t, "Flush", func() {
		if f.Flush() == nil {
			t.Error("Flush succeeded on a broken disk")
		}
	})
	mustReturn(t, "Commit", func() {
		if f.SetMeta(storage.Meta{Index: 1 << 40, Revision: 1 << 40}) == nil {
			t.Error("a failed store accepted a commit")
		}
	})
	mustReturn(t, "a view", func() {
		v := f.View()
		defer v.Release()
		if _, ok := v.Get([]byte("a")); ok || v.Err() == nil {
			t.Errorf("a view of a failed store returned a value; Err() = %v", v.Err())
		}
	})
	mustReturn(t, "Close", func() { mustClose(t, f.Store) })
	select {
	case err := <-f.reported:
		t.Errorf("the failure was reported twice: %v", err)
	default:
	}
}

func TestStore_Flush_DiskFails(t *testing.T) {
	f := mustOpenFaulty(t, vfs.NewMem(), errorfs.OpIsWrite)
	mustPut(t, f.Store, 1, "a", "1")
	must(t, f.Flush())
	mustPut(t, f.Store, 2, "a", "2")
	f.broken.Store(true)
	mustReturn(t, "Flush", func() {
		if f.Flush() == nil {
			t.Error("Flush succeeded on a broken disk")
		}
	})
	f.mustHaveFailed(t)
}

// TestStore_Commit_WaitingForAFlushThatFails commits until Pebble blocks, on a disk that fails all
// writes.
func TestStore_Commit_WaitingForAFlushThatFails(t *testing.T) {
	f := mustOpenFaulty(t, vfs.NewMem(), errorfs.OpIsWrite)
	f.broken.Store(true)
	mustReturn(t, "Commit", func() {
		value := make([]byte, 1<<20)
		for i := uint64(1); ; i++ {
			if commit(f.Store, storage.Meta{Index: i}, func(b *storage.Batch) { b.Set(storage.Data, fmt.Append(nil, i), value) }) != nil {
				return
			}
		}
	})
	f.mustHaveFailed(t)
}

func TestOpen_DiskFails(t *testing.T) {
	for at := range 60 {
		inject := errorfs.OnIndex(int32(at))
		fs := errorfs.Wrap(vfs.NewMem(), errorfs.Any(inject))
		o := options(fs)
		mustReturn(t, fmt.Sprintf("Open with an error at %d", at), func() {
			s, err := storage.Open(o)
			if err == nil {
				mustPut(t, s, 1, "a", "1")
				if v, ok := s.View().Get([]byte("a")); s.Err() == nil && (!ok || string(v) != "1") {
					t.Errorf("error at %d: Get = %q, %v", at, v, ok)
				}
				_ = s.Close()
			}
		})
	}
}

// TestView_Get_DiskFails reads a state that is only on disk, with an error at each I/O in turn.
func TestView_Get_DiskFails(t *testing.T) {
	testkit.Long(t)
	value := string(bytes.Repeat([]byte("v"), 3000))
	var pairs []string
	for i := range 200 {
		pairs = append(pairs, fmt.Sprintf("%03d", i), value)
	}
	var want uint64
	onDisk := func() vfs.FS {
		mem := vfs.NewMem()
		s := mustOpen(t, mem)
		defer mustClose(t, s)
		mustPut(t, s, 1, pairs...)
		must(t, s.Flush())
		want = mustHash(t, s)
		return mem
	}

	for name, read := range map[string]func(*faulty) bool{
		"Get": func(f *faulty) bool {
			got, ok := f.View().Get([]byte("077"))
			return ok && string(got) == value
		},
		"many keys": func(f *faulty) bool {
			v := f.View()
			defer v.Release()
			for i := range 30 {
				if got, _ := v.Get([]byte(pairs[2*i])); string(got) != value {
					return false
				}
			}
			return true
		},
		"absent": func(f *faulty) bool {
			_, ok := f.View().Get([]byte("0775"))
			return !ok
		},
		"Scan": func(f *faulty) bool {
			return len(scanned(begin(f.Store).Scan(storage.Data, nil, nil).All())) == len(pairs)
		},
		"view": func(f *faulty) bool {
			v := f.View()
			defer v.Release()
			got, ok := v.Get([]byte("077"))
			return ok && string(got) == value && len(scanned(v.Scan(nil, nil))) == len(pairs)
		},
		"ContentHash": func(f *faulty) bool {
			v := f.View()
			defer v.Release()
			hash, err := v.ContentHash()
			return err == nil && hash == want
		},
		"Stream": func(f *faulty) bool {
			snapshot, err := f.View().Snapshot(1)
			if err != nil {
				return false
			}
			_, err = io.ReadAll(snapshot)
			_ = snapshot.Close()
			return err == nil
		},
	} {
		f := mustOpenFaulty(t, onDisk(), errorfs.OpIsRead)
		if !read(f) || f.Err() != nil {
			t.Errorf("%s: a read from a working disk failed: %v", name, f.Err())
		}
		mustClose(t, f.Store)

		f = mustOpenFaulty(t, onDisk(), errorfs.OpIsRead)
		f.broken.Store(true)
		answered := read(f)
		f.broken.Store(false)
		switch {
		case f.Err() != nil:
			f.mustHaveFailed(t)
		case answered && name == "absent":
			// The filter of the table was in memory, so the answer is right. A read of Pebble's own may have failed.
			if err := f.Close(); err != nil && !strings.Contains(err.Error(), errDisk.Error()) {
				t.Errorf("Close: %v", err)
			}
		default:
			t.Errorf("%s: a read from a broken disk succeeded: %v", name, answered)
		}
	}
}

// TestView_Get_DamagedFile flips a bit in the middle of a table.
func TestView_Get_DamagedFile(t *testing.T) {
	mem := vfs.NewMem()
	s := mustOpen(t, mem)
	mustPut(t, s, 1, "a", string(bytes.Repeat([]byte("v"), 10_000)))
	must(t, s.Flush())
	mustClose(t, s)
	names, err := mem.List(dir)
	must(t, err)
	for _, name := range names {
		if mem.PathBase(name)[max(0, len(name)-4):] != ".sst" {
			continue
		}
		file, err := mem.OpenReadWrite(mem.PathJoin(dir, name), vfs.WriteCategoryUnspecified)
		must(t, err)
		_, err = file.WriteAt([]byte{0x55}, 20)
		must(t, errors.Join(err, file.Close()))
	}
	f := mustOpenFaulty(t, mem, errorfs.OpIsRead)
	if v, ok := f.View().Get([]byte("a")); ok || f.Err() == nil {
		t.Errorf("Get returned %d bytes; Err() = %v", len(v), f.Err())
	}
	mustReturn(t, "Close", func() { mustClose(t, f.Store) })
}

func TestRestore_DiskFails(t *testing.T) {
	from := mustOpenMem(t)
	rng := seeds.Random(t)
	for i := range uint64(20) {
		mustPut(t, from, i+1, fmt.Sprint(i), string(value(rng, quorate.ArgsBytesMax/2)))
	}
	data := mustSnapshot(t, from, 1)
	for _, after := range []int64{0, 2, 5} { // writes that succeed
		var written atomic.Int64
		var reached atomic.Bool
		fs := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind == errorfs.OpFileWrite && reached.Load() && written.Add(1) > after {
				return errDisk
			}
			return nil
		}))
		mustReturn(t, "Receive", func() {
			r := io.TeeReader(bytes.NewReader(data), writerFunc(func([]byte) { reached.Store(true) }))
			if s, _, err := storage.Restore(options(fs), 1, r); err == nil {
				t.Errorf("Restore returned a state at %d from a broken disk", s.Meta().Index)
			}
		})
		reached.Store(false) // otherwise Pebble would retry forever
	}
}

// writerFunc is a function as an io.Writer.
type writerFunc func([]byte)

func (w writerFunc) Write(p []byte) (int, error) {
	w(p)
	return len(p), nil
}
