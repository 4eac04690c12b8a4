package storage_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/internal/storage/reread"
	"github.com/quorate/quorate/internal/test/seeds"
)

// mustFlushKeys writes some keys into a new table.
func mustFlushKeys(t *testing.T, s *storage.Store, count int) {
	t.Helper()
	index := s.Meta().Index + 1
	var pairs []string
	for i := range count {
		pairs = append(pairs, fmt.Sprintf("key %05d", i), fmt.Sprintf("value %d of entry %d", i*7919, index))
	}
	mustPut(t, s, index, pairs...)
	must(t, s.Flush())
}

// newestFile returns the path and the content of the last file whose name contains a text.
func newestFile(t *testing.T, fs vfs.FS, text string) (path string, content []byte) {
	t.Helper()
	for name, data := range files(t, fs) {
		if name = fs.PathJoin(dir, name); strings.Contains(name, text) && name > path {
			path, content = name, data
		}
	}
	if path == "" {
		t.Fatalf("there is no file %q", text)
	}
	return path, content
}

func mustFlip(t *testing.T, fs vfs.FS, path string, offset int, bits byte) {
	t.Helper()
	f, err := fs.OpenReadWrite(path, vfs.WriteCategoryUnspecified)
	must(t, err)
	b := make([]byte, 1)
	_, readErr := f.ReadAt(b, int64(offset))
	_, writeErr := f.WriteAt([]byte{b[0] ^ bits}, int64(offset))
	must(t, errors.Join(readErr, writeErr, f.Sync(), f.Close()))
}

func mustReplace(t *testing.T, fs vfs.FS, path string, content []byte) {
	t.Helper()
	f, err := fs.Create(path, vfs.WriteCategoryUnspecified)
	must(t, err)
	_, err = f.Write(bytes.Clone(content))
	must(t, errors.Join(err, f.Close()))
}

// classified is the file system of a node, whose control file is a file of a new store.
func classified(fs vfs.FS) vfs.FS { return reread.Classify(fs, fs.PathJoin(dir, "MANIFEST-000001")) }

func verifyTables(s *storage.Store) error { return s.VerifyTables(0, nil, func(uint64) {}) }

func mustNameDamage(t *testing.T, what string, err error, path string) {
	t.Helper()
	if !errors.Is(err, storage.ErrDamaged) || !strings.Contains(err.Error(), path) {
		t.Errorf("%s: the error is %v, want damage in %s", what, err, path)
	}
}

// Every byte of a table is covered: data, value, index, filter and property blocks, and the footer.
func TestStore_VerifyTables_AnyFlippedByte(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rng, mem := seeds.Random(t), vfs.NewMem()
		s := mustOpen(t, mem)
		defer mustClose(t, s)
		mustFlushKeys(t, s, 20)
		older := s.View() // keeps the older values, which the compaction puts into a value block
		defer older.Release()
		mustFlushKeys(t, s, 20)
		must(t, s.Reclaim(t.Context()))
		synctest.Wait()
		path, content := newestFile(t, mem, ".sst")
		if !bytes.Contains(content, []byte("value_index")) {
			t.Fatal("the table has no value blocks")
		}
		for offset := range content {
			bit := byte(1) << rng.IntN(8)
			mustFlip(t, mem, path, offset, bit)
			mustNameDamage(t, fmt.Sprintf("byte %d of %d", offset, len(content)), verifyTables(s), path)
			mustFlip(t, mem, path, offset, bit)
		}
		must(t, errors.Join(verifyTables(s), s.Err()))
	})
}

func TestStore_VerifyTables_TellsDamageFromOtherErrors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfs.NewMem()
		var failing atomic.Pointer[string]
		s := mustOpen(t, classified(errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
			if prefix := failing.Load(); prefix != nil && op.Kind == errorfs.OpFileReadAt && strings.HasPrefix(op.Path, *prefix) {
				return errorfs.ErrInjected
			}
			return nil
		}))))
		mustFlushKeys(t, s, 30_000)
		synctest.Wait()
		must(t, verifyTables(s))
		path, content := newestFile(t, mem, ".sst")

		failing.Store(&path)
		mustNameDamage(t, "unreadable", verifyTables(s), path)
		failing.Store(new(dir))
		if err := verifyTables(s); !errors.Is(err, errorfs.ErrInjected) || errors.Is(err, storage.ErrDamaged) {
			t.Errorf("on a failing disk: %v", err)
		}
		failing.Store(nil)
		stop := errors.New("stop")
		if err := s.VerifyTables(0, func(int) error { return stop }, nil); err != stop {
			t.Errorf("the error of pace became %v", err)
		}

		mustReplace(t, mem, path, content[:len(content)-1])
		mustNameDamage(t, "too short", verifyTables(s), path)
		mustReplace(t, mem, path, append(content, 0))
		mustNameDamage(t, "too long", verifyTables(s), path)
		must(t, mem.Remove(path))
		mustNameDamage(t, "missing", verifyTables(s), path)
		must(t, s.Err())

		if err := s.VerifyTables(0, func(int) error { return s.Close() }, nil); err == nil || errors.Is(err, storage.ErrDamaged) {
			t.Errorf("after Close: %v", err)
		}
	})
}

func TestStore_VerifyTables_ResumesAndSkipsRemovedTables(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfs.NewMem()
		mem.UseWindowsSemantics(true)
		s := mustOpen(t, mem)
		defer mustClose(t, s)
		for range 3 {
			mustFlushKeys(t, s, 10)
		}
		verified := func(after uint64, pace func(int) error) (tables []uint64) {
			must(t, s.VerifyTables(after, pace, func(table uint64) { tables = append(tables, table) }))
			return tables
		}
		all := verified(0, nil)
		if len(all) != 3 || !slices.IsSorted(all) || !slices.Equal(verified(all[0], nil), all[1:]) {
			t.Fatalf("verified the tables %v, and after the first %v", all, verified(all[0], nil))
		}
		compact := func(int) error { defer synctest.Wait(); return s.Reclaim(t.Context()) }
		if got := verified(0, compact); got != nil {
			t.Errorf("verified the tables %v, which were removed", got)
		}
	})
}

func TestStore_VerifyMetadata(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rng, mem := seeds.Random(t), vfs.NewCrashableMem()
		s := mustOpen(t, mem)
		mustRewrite := func(want ...string) {
			t.Helper()
			if got, err := s.VerifyMetadata(); err != nil || !slices.Equal(got, want) {
				t.Fatalf("VerifyMetadata = %v, %v; want %v", got, err, want)
			}
		}
		// After a restart, the manifest is that of the earlier process until the first flush.
		for _, restart := range []bool{false, true, false} {
			mustFlushKeys(t, s, 10)
			if restart {
				mustClose(t, s)
				s = mustOpen(t, mem)
			}
			synctest.Wait()
			mustRewrite()
			path, content := newestFile(t, mem, "/OPTIONS-")
			mustFlip(t, mem, path, rng.IntN(len(content)), 1)
			mustRewrite(path)
			if _, got := newestFile(t, mem.CrashClone(vfs.CrashCloneCfg{}), "/OPTIONS-"); !bytes.Equal(got, content) {
				t.Errorf("%s was not durably repaired", path)
			}

			path, content = newestFile(t, mem, "/MANIFEST-")
			offset := rng.IntN(len(content))
			mustFlip(t, mem, path, offset, 1)
			_, err := s.VerifyMetadata()
			mustNameDamage(t, "flipped", err, path)
			mustFlip(t, mem, path, offset, 1)
		}

		path, _ := newestFile(t, mem, "/OPTIONS-")
		must(t, mem.Remove(path))
		mustRewrite(path)
		path, _ = newestFile(t, mem, "/MANIFEST-")
		must(t, mem.Remove(path))
		_, err := s.VerifyMetadata()
		mustNameDamage(t, "missing", err, path)
		s.Distrust(err)
		mustSnapshot(t, s, 1)
		if s.Suspect(errors.New("a patch does not fit")); s.RowDamage() == nil {
			t.Error("the damaged manifest hides a suspicion")
		}
		mustClose(t, s)
	})
}

// Whoever meets damage in a running store reports it as such, and reports no other failure of the disk as damage.
func TestStore_Failed_TellsDamageFromOtherErrors(t *testing.T) {
	uses := map[string]func(*testing.T, *storage.Store){
		"get": func(_ *testing.T, s *storage.Store) {
			v := s.View()
			defer v.Release()
			v.Get([]byte("key 00000"))
		},
		"scan": func(_ *testing.T, s *storage.Store) {
			v := s.View()
			defer v.Release()
			scanned(v.Scan(nil, nil))
		},
		"compaction": func(t *testing.T, s *storage.Store) { _ = s.Reclaim(t.Context()) },
	}
	for use, run := range uses {
		for _, fault := range []string{"flipped", "cut short", "unreadable", "read error"} {
			t.Run(use+"/"+fault, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					mem, failed := vfs.NewMem(), make(chan error, 1)
					var armed atomic.Bool
					o := options(faultyTables{mem, fault, &armed})
					if fault == "unreadable" {
						o.FS = classified(o.FS)
					}
					o.Failed = func(err error) { failed <- err }
					s, err := storage.Open(o)
					must(t, err)
					mustFlushKeys(t, s, 1000)
					mustFlushKeys(t, s, 1000)
					mustClose(t, s)
					s, err = storage.Open(o) // with empty memtables and caches
					must(t, err)
					defer mustClose(t, s)
					synctest.Wait()
					armed.Store(true)
					run(t, s)
					if err = s.Damage(); err == nil || use != "compaction" { // Reclaim first reads properties, which no call needs
						err = <-failed
					}
					armed.Store(false)
					if errors.Is(err, storage.ErrDamaged) != (fault != "read error") {
						t.Errorf("the store failed with %v", err)
					}
				})
			})
		}
	}
}

// Pebble would search the block for a flipped bit first, for half a minute, and then give another message.
func TestStore_DamagedLargeValue_IsRefusedBeforePebbleSeesIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem, large := vfs.NewMem(), make([]byte, 1<<20)
		_, _ = rand.NewChaCha8([32]byte{}).Read(large)
		s := mustOpen(t, mem)
		mustPut(t, s, 1, "large", string(large))
		must(t, s.Flush())
		mustClose(t, s)
		path, content := newestFile(t, mem, ".sst")
		mustFlip(t, mem, path, len(content)/2, 1)

		s = mustOpen(t, mem)
		defer mustClose(t, s)
		v := s.View()
		defer v.Release()
		v.Get([]byte("large"))
		mustNameDamage(t, "get", s.Damage(), path)
		if err := s.Damage(); !strings.Contains(fmt.Sprint(err), "does not match") {
			t.Errorf("Pebble has checked the block: %v", err)
		}
	})
}

// faultyTables is a disk on which each read of a table has a fault, once it is armed.
type faultyTables struct {
	vfs.FS
	fault string
	armed *atomic.Bool
}

func (d faultyTables) Open(name string, options ...vfs.OpenOption) (vfs.File, error) {
	file, err := d.FS.Open(name, options...)
	if err != nil || !strings.HasSuffix(name, ".sst") {
		return file, err
	}
	return faultyTable{file, d}, nil
}

type faultyTable struct {
	vfs.File
	disk faultyTables
}

func (f faultyTable) ReadAt(into []byte, offset int64) (int, error) {
	switch {
	case !f.disk.armed.Load():
		return f.File.ReadAt(into, offset)
	case f.disk.fault == "cut short":
		return f.File.ReadAt(into, offset+1<<30)
	case f.disk.fault == "read error", f.disk.fault == "unreadable":
		return 0, errorfs.ErrInjected
	}
	n, err := f.File.ReadAt(into, offset)
	into[0] ^= 1
	return n, err
}
