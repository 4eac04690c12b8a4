package storage_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/internal/test/testkit"
)

const mib = 1 << 20

func TestStore_Headroom(t *testing.T) {
	testkit.Long(t)
	fs := vfs.NewMem()
	s := mustOpen(t, fs)
	defer mustClose(t, s)
	if _, err := s.Headroom(); !errors.Is(err, errors.ErrUnsupported) {
		t.Errorf("a disk that does not know its size returns %v", err)
	}
	headroomOf := func(avail uint64) storage.Headroom {
		t.Helper()
		fs.TestingSetDiskUsage(vfs.DiskUsage{TotalBytes: 96 * mib, AvailBytes: avail})
		headroom, err := s.Headroom()
		must(t, err)
		return headroom
	}
	if headroom := headroomOf(90 * mib); headroom.Total < 30*mib || headroom.Total > 45*mib || headroom.Replies <= 0 || headroom.Sessions <= 0 {
		t.Errorf("an empty disk has the headroom %+v", headroom)
	}
	if headroom := headroomOf(10 * mib); headroom.Total > 0 {
		t.Errorf("a disk with 10 of 96 MiB free has the headroom %+v", headroom)
	}
	for i, flushed := range []bool{false, true} {
		before := headroomOf(60 * mib)
		must(t, commit(s, storage.Meta{Index: uint64(i + 1), Term: 1}, func(b *storage.Batch) {
			for n := range 10 {
				b.Set(storage.Replies, fmt.Appendf(nil, "%d %d", i, n), noise(mib))
			}
		}))
		avail := uint64(60 * mib)
		if flushed {
			must(t, s.Flush())
			avail -= 20 * mib // also those of the first round
		}
		after := headroomOf(avail)
		if before.Total-after.Total < 10*mib || before.Replies-after.Replies < 10*mib || before.Sessions != after.Sessions {
			t.Errorf("10 MiB of replies, flushed %v, reduce the headroom from %+v to %+v", flushed, before, after)
		}
	}
	// A page of replies is written again with each call, and only its last version reaches the disk.
	before := headroomOf(60 * mib)
	for i := range uint64(10) {
		must(t, commit(s, storage.Meta{Index: 3 + i, Term: 1}, func(b *storage.Batch) { b.Set(storage.Sessions, []byte("page"), noise(mib)) }))
	}
	if taken := before.Sessions - headroomOf(60*mib).Sessions; taken < mib || taken >= 2*mib {
		t.Errorf("ten versions of 1 MiB take %d bytes of the headroom of sessions", taken)
	}
}

// Data passes through the store's memtables and Pebble's on its way to a table.
func TestStore_Headroom_CountsDataInPebblesMemtable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const valueBytes = 256 << 10
		fs := vfs.NewMem()
		fs.TestingSetDiskUsage(vfs.DiskUsage{TotalBytes: 96 * mib, AvailBytes: 90 * mib})
		o := options(fs)
		o.MemtableBytes = mib
		s, err := storage.Open(o)
		must(t, err)
		defer mustClose(t, s)
		for i := int64(1); i <= 40; i++ {
			must(t, commit(s, storage.Meta{Index: uint64(i), Term: 1}, func(b *storage.Batch) {
				b.Set(storage.Data, fmt.Append(nil, i), noise(valueBytes))
			}))
			synctest.Wait()
			headroom, err := s.Headroom()
			must(t, err)
			if excess := headroom.State - i*valueBytes; excess < -valueBytes/2 || excess > valueBytes/2 {
				t.Fatalf("after %d bytes were written, the state has %d", i*valueBytes, headroom.State)
			}
		}
	})
}

// noise returns bytes that cannot be compressed.
func noise(size int) []byte {
	b := make([]byte, size)
	rng := rand.NewChaCha8([32]byte{})
	_, _ = rng.Read(b) // it never fails
	return b
}

// Pebble alone would keep deleted data until later writes have the same keys.
func TestStore_Reclaim(t *testing.T) {
	fs := vfs.NewMem()
	fs.TestingSetDiskUsage(vfs.DiskUsage{TotalBytes: 96 * mib, AvailBytes: 30 * mib})
	s := mustOpen(t, fs)
	defer mustClose(t, s)
	const count = 20
	write := func(index uint64, write func(b *storage.Batch, key []byte)) {
		t.Helper()
		must(t, commit(s, storage.Meta{Index: index, Term: 1}, func(b *storage.Batch) {
			for i := range count {
				write(b, fmt.Appendf(nil, "%02d", i))
			}
		}))
	}
	write(1, func(b *storage.Batch, key []byte) { b.Set(storage.Data, key, noise(mib)) })
	must(t, s.Flush())
	write(2, func(b *storage.Batch, key []byte) { b.Delete(storage.Data, key) })
	must(t, s.Flush())
	if used := tableBytes(t, fs); used < count*mib {
		t.Fatalf("%d bytes are used before, so this test shows nothing", used)
	}
	if headroom, err := s.Headroom(); err != nil || !headroom.Tight || !headroom.Reclaiming {
		t.Errorf("the headroom after the deletion is %+v, %v", headroom, err)
	}
	must(t, s.Reclaim(t.Context()))
	// Pebble removes files in the background.
	for end := time.Now().Add(testkit.Timeout); tableBytes(t, fs) > mib; time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("%d bytes are still used", tableBytes(t, fs))
		}
	}
	if headroom, err := s.Headroom(); err != nil || headroom.Tight || headroom.Reclaiming {
		t.Errorf("the headroom after Reclaim is %+v, %v", headroom, err)
	}
}

// tableBytes returns the size of the files of a state.
// A node that installs a snapshot closes its old store, and neither votes nor follows until that has returned.
func TestStore_Close_EndsAReclaimThatHasNoSpace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := vfs.NewMem()
		s := mustOpen(t, fs)
		for index := range uint64(2) {
			mustPut(t, s, index+1, "a", string(noise(mib)), "b", string(noise(mib)))
			must(t, s.Flush())
		}
		fs.TestingSetDiskUsage(vfs.DiskUsage{TotalBytes: 96 * mib, AvailBytes: mib})
		reclaimed, closed := make(chan error, 1), make(chan error, 1)
		go func() { reclaimed <- s.ReclaimAll(t.Context()) }()
		time.Sleep(time.Second)
		if len(reclaimed) > 0 {
			t.Fatalf("the reclaim does not wait for space: %v", <-reclaimed)
		}
		go func() { closed <- s.Close() }()
		time.Sleep(3 * time.Second)
		if len(closed) == 0 {
			t.Error("Close waits for space")
			fs.TestingSetDiskUsage(vfs.DiskUsage{TotalBytes: 96 * mib, AvailBytes: 90 * mib})
		}
		must(t, <-closed)
		if <-reclaimed == nil {
			t.Error("the reclaim reports success")
		}
	})
}

func tableBytes(t *testing.T, fs vfs.FS) (size int64) {
	t.Helper()
	names, err := fs.List(dir)
	must(t, err)
	for _, name := range names {
		if info, err := fs.Stat(fs.PathJoin(dir, name)); err == nil { // it may have been removed meanwhile
			size += info.Size()
		}
	}
	return size
}
