package storage

import (
	"crypto/rand"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// slowFile is a file with slow writes.
type slowFile struct {
	vfs.File
	takes time.Duration
}

func (f slowFile) Write(p []byte) (int, error) {
	time.Sleep(f.takes)
	return len(p), nil
}

func TestThrottledFile_Write_Pauses(t *testing.T) {
	for _, c := range []struct {
		name     string
		takes    time.Duration // each of 100 writes
		urgent   bool
		inAll    time.Duration
		atATimes time.Duration // the maximum of a single write
	}{
		{"calm", 2 * time.Millisecond, false, 600 * time.Millisecond, 6 * time.Millisecond},
		{"hurried", 2 * time.Millisecond, true, 200 * time.Millisecond, 2 * time.Millisecond},
		{"little work", 100 * time.Microsecond, false, 30 * time.Millisecond, 2200 * time.Microsecond},
		{"a slow disk", time.Second, false, 102 * time.Second, time.Second + pauseMax},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := &throttledFile{File: slowFile{takes: c.takes}, throttle: newThrottle(func() bool { return c.urgent })}
				began := time.Now()
				for range 100 {
					at := time.Now()
					if n, err := f.Write(make([]byte, 7)); n != 7 || err != nil {
						t.Fatal(n, err)
					}
					if took := time.Since(at); took > c.atATimes {
						t.Fatalf("a write took %v, want at most %v", took, c.atATimes)
					}
				}
				if took := time.Since(began); took != c.inAll {
					t.Errorf("100 writes took %v, want %v", took, c.inAll)
				}
			})
		})
	}
}

// Compactions and flushes are recognized by the category of their files.
func TestGuardedFS_Create_Throttles(t *testing.T) {
	var asked []vfs.DiskWriteCategory
	urgent := func(category vfs.DiskWriteCategory) func() bool {
		return func() bool {
			asked = append(asked, category)
			return true
		}
	}
	fs := guardedFS{vfs.NewMem(), newFailure(nil), urgent(compactionCategory), urgent(flushCategory)}
	categories := []vfs.DiskWriteCategory{compactionCategory, flushCategory}
	for _, category := range categories {
		file, err := fs.Create("x", category)
		if err != nil {
			t.Fatal(err)
		}
		file.(*throttledFile).busySince = time.Now().Add(-time.Second)
		_, err = file.Write([]byte("x"))
		if err := errors.Join(err, file.Close()); err != nil {
			t.Error(err)
		}
	}
	if !slices.Equal(asked, categories) {
		t.Errorf("the files asked about %q, want %q", asked, categories)
	}
}

// slowTables is a file system whose tables take time to write.
type slowTables struct {
	vfs.FS
	takes time.Duration
	// took is the sum of those times.
	took *atomic.Int64
}

func (fs slowTables) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	file, err := fs.FS.Create(name, category)
	if err != nil || !strings.HasSuffix(name, tableSuffix) {
		return file, err
	}
	return slowTable{file, fs}, nil
}

type slowTable struct {
	vfs.File
	fs slowTables
}

func (f slowTable) Write(p []byte) (int, error) {
	time.Sleep(f.fs.takes)
	f.fs.took.Add(int64(f.fs.takes))
	return f.File.Write(p)
}

func TestStore_Flush_PausesOnlyForWritesThatHaveRoom(t *testing.T) {
	const memtable = 1 << 20
	for _, c := range []struct {
		name string
		// meanwhile is how many bytes are written during the flush.
		meanwhile int
		slowdown  time.Duration
	}{
		{"no writes", 0, 1},
		{"some writes", memtable / 8, 1 + pauseRatio},
		{"the next memtable is filling up", memtable * 3 / 4, 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				fs := slowTables{vfs.NewMem(), 2 * pauseMin, new(atomic.Int64)}
				s, err := Open(Options{FS: fs, Dir: "state", Log: slog.New(slog.DiscardHandler), MemtableBytes: memtable})
				if err != nil {
					t.Fatal(err)
				}
				defer s.Close()
				writeNoise(t, s, memtable/2)
				began, flushed := time.Now(), make(chan error)
				go func() { flushed <- s.Flush() }()
				synctest.Wait()
				writeNoise(t, s, c.meanwhile)
				if err := <-flushed; err != nil {
					t.Fatal(err)
				}
				if took, work := time.Since(began), time.Duration(fs.took.Load()); work == 0 || took != c.slowdown*work {
					t.Errorf("the flush took %v for %v of work, want %d times that", took, work, c.slowdown)
				}
			})
		})
	}
}

// writeNoise commits some bytes that do not compress.
func writeNoise(t *testing.T, s *Store, bytes int) {
	t.Helper()
	const valueBytes = 16 << 10
	for range bytes / valueBytes {
		key, value := append([]byte{byte(Data)}, rand.Text()...), make([]byte, valueBytes)
		rand.Read(value)
		if err := s.commit([]write{{key: key, value: value, hash: s.seed.Hash(key)}}, s.Meta()); err != nil {
			t.Fatal(err)
		}
	}
}
