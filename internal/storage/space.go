package storage

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// A full disk stops the node, so the state stops growing before that: a reserve of the disk is left
// for what goes on then.
//
//   - The log grows up to its limit, and memtables are flushed. Both have limits that fit the disk;
//     see platform.Platform.
//   - A compaction writes its result before it removes what it has read. That frees the space of
//     deleted keys. It also lets a member receive the state of another one beside its own.
//
// On a small disk the state can therefore fill a bit less than half.

const (
	// reserveShare is the part of the disk that is reserved for the log and memtables, one in so
	// many bytes, up to reserveMax.
	reserveShare = 6
	reserveMax   = 256 << 20
	// compactionBytesMax bounds what is reserved for compactions: the largest one that Pebble
	// chooses merges level 0, of 400 to 800 MiB, into the level below.
	compactionBytesMax = 1 << 30
	// repliesShare is the part of the disk that cached replies may fill, and sessions as much
	// again. Deleting all keys does not remove them.
	repliesShare = 16
	// reclaimBytes is how much of the state Reclaim rewrites at once.
	reclaimBytes = compactionBytesMax / 4
	// checkBytes is after how many bytes a compaction checks the free space, and cancelPause how
	// long it waits before it gives up, because Pebble begins the next one at once.
	checkBytes  = 1 << 20
	cancelPause = 500 * time.Millisecond
)

// DiskReserve returns the part of the reserve that does not depend on the state.
func DiskReserve(disk vfs.DiskUsage) int64 {
	return int64(min(disk.TotalBytes/reserveShare, reserveMax))
}

// checkCompactionSpace returns an error that cancels a compaction if it would take the space that
// the log and the memtables need. There may be too little if the tables that an earlier one has
// replaced are not removed yet, or if other programs have filled the disk.
func (g guardedFS) checkCompactionSpace(dir string) error {
	disk, err := g.GetDiskUsage(dir)
	if err != nil || int64(disk.AvailBytes) > DiskReserve(disk)/2 {
		return nil // without a known size, the disk is not watched
	}
	time.Sleep(cancelPause)
	return fmt.Errorf("%d bytes are free on the disk: %w", disk.AvailBytes, pebble.ErrCancelledCompaction)
}

// Headroom is how many bytes parts of the state may still grow on this disk. They are negative if
// the reserve is in use.
type Headroom struct {
	// Total is for all of the state, Replies for the Replies, UserReplies and RepliesByAge spaces, Sessions for
	// the Sessions space.
	Total, Replies, Sessions int64
	// Reserve is the part of the reserve that does not depend on the state.
	Reserve int64
	// Disk is the size of the disk.
	Disk int64
	// Free is the free space of the disk once the memtables are flushed, and State the size of the state then.
	Free, State int64
	// Tight is set if space should be reclaimed, Reclaiming if there will be more room soon,
	// because much data was deleted.
	Tight, Reclaiming bool
	// Garbage is set if State may include deleted data.
	Garbage bool
	// Wasteful is set if ReclaimAll would free much of State.
	Wasteful bool
	// Deleting is set during a burst of deletions. A ReclaimAll would then rewrite much that is about to be deleted.
	Deleting bool
}

// RepliesRoom returns the bytes that cached replies may fill, and sessions as much again.
func (h Headroom) RepliesRoom() int64 { return h.Disk / repliesShare }

// With returns Total as it would be if the state were replaced by one of the given size.
func (h Headroom) With(state int64) int64 {
	return growth(h.Free+h.State-state, state, h.Reserve)
}

// growth returns how much a state may grow on a disk with so many free bytes and a fixed reserve.
func growth(free, state, reserve int64) int64 {
	if state < compactionBytesMax {
		return (free - reserve - state) / 2 // what is written makes the reserve larger, too
	}
	return free - reserve - compactionBytesMax
}

// Headroom returns how much the state may still grow. The error is errors.ErrUnsupported if the
// file system does not know its size.
func (s *Store) Headroom() (headroom Headroom, err error) {
	if s.Unusable() != nil {
		return s.unusableHeadroom()
	}
	if err := s.acquire(); err != nil {
		return Headroom{}, err
	}
	err = s.fail.runGuarded(func() error {
		defer s.users.Done()
		headroom, err = s.headroom()
		return err
	})
	return headroom, err
}

func (s *Store) headroom() (Headroom, error) {
	inProgress := s.db.Metrics().Compact.InProgressBytes
	disk, err := s.fs.GetDiskUsage(s.dir)
	if errors.Is(err, vfs.ErrUnsupported) {
		return Headroom{}, errors.ErrUnsupported
	}
	if err != nil {
		return Headroom{}, err
	}
	replies, err := s.db.EstimateDiskUsage([]byte{byte(Replies)}, []byte{byte(Sessions)})
	if err != nil {
		return Headroom{}, err
	}
	userReplies, err := s.db.EstimateDiskUsage([]byte{byte(UserReplies)}, []byte{byte(UserReplies) + 1})
	if err != nil {
		return Headroom{}, err
	}
	sessions, err := s.db.EstimateDiskUsage([]byte{byte(Sessions)}, []byte{byte(Sessions) + 1})
	if err != nil {
		return Headroom{}, err
	}
	wasted, err := s.wastedBytes()
	if err != nil {
		return Headroom{}, err
	}
	total := int64(disk.TotalBytes)
	headroom := Headroom{Replies: total/repliesShare - int64(replies+userReplies), Sessions: total/repliesShare - int64(sessions), Reserve: DiskReserve(disk), Disk: total}
	unflushed := int64(0)
	for _, m := range s.current.Load().memtables {
		unflushed += int64(m.Bytes())
		headroom.Replies -= m.replyBytes.Load()
		headroom.Sessions -= m.sessionBytes.Load()
	}
	// After the memtables: one that is flushed meanwhile counts twice, and not never. Pebble has memtables of
	// its own.
	buffered := s.bufferedBytes.Load()
	metrics := s.db.Metrics()
	s.tableBytes.Store(int64(metrics.Total().TablesSize))
	headroom.Free = int64(disk.AvailBytes) - unflushed - buffered
	headroom.State = int64(metrics.Total().TablesSize) + unflushed + buffered
	unflushed += int64(metrics.MemTable.Size)
	tables := int64(metrics.Total().TablesSize) + unflushed
	reserve := headroom.Reserve + min(tables, compactionBytesMax)
	// What a compaction has written is in the reserve. So are the tables that it has replaced, but Pebble
	// counts them for some time after their removal.
	free := int64(disk.AvailBytes) + min(inProgress, metrics.Compact.InProgressBytes) - unflushed
	headroom.Total = growth(free, tables, headroom.Reserve)
	// If other programs have filled the disk, there may be no space for the flush.
	possible := int64(disk.AvailBytes) > unflushed+checkBytes
	headroom.Tight = free-reserve < reserve/2 && possible && (wasted > 0 || s.writes.Load() != s.reclaimed.writes.Load())
	headroom.Reclaiming = headroom.Tight && wasted >= roomBytesMin
	headroom.Garbage = possible && (wasted > 0 || s.deletes.Load() != s.reclaimed.deletes.Load() || s.reclaimed.writes.Load() < 0)
	headroom.Wasteful = possible && wasted >= max(wasteBytesMin, int64(metrics.Total().TablesSize)/wasteShare)
	headroom.Deleting = s.burst.postpones()
	return headroom, nil
}

// DiskBytes returns the size of the files of the store; 0 if it is closed.
func (s *Store) DiskBytes() int64 {
	if s.acquire() != nil {
		return 0
	}
	defer s.users.Done()
	return int64(s.db.Metrics().DiskSpaceUsage())
}

// Bytes estimates the size of the state: its memtables, and its tables as of the last Headroom. It never waits for the disk.
func (s *Store) Bytes() int64 {
	bytes := s.tableBytes.Load()
	if current := s.current.Load(); current != nil {
		for _, m := range current.memtables {
			bytes += int64(m.Bytes())
		}
	}
	return bytes
}

// Reclaim frees the space of deleted and overwritten data. Pebble does that only when enough later
// writes have the same keys, which may never come. It returns early if the disk has room again.
func (s *Store) Reclaim(ctx context.Context) error { return s.reclaim(ctx, false) }

// ReclaimAll is like Reclaim, but continues to the end of the state. Headroom.State is exact afterwards, except
// for the data that open views still read. Headroom reports that data again once they are released.
func (s *Store) ReclaimAll(ctx context.Context) error { return s.reclaim(ctx, true) }

// KeepsSpace reports whether the view may read or pass data that the store is reclaiming, has tried to reclaim, or is deleting in a burst.
// Compactions cannot free what it may read until it is released.
func (v *View) KeepsSpace() bool {
	s := v.store
	return s.reclaims.Load() > 0 || v.pebble.sequence < s.reclaimSequence.Load() || s.burst.postpones()
}

func (s *Store) reclaim(ctx context.Context, all bool) error {
	s.reclaims.Add(1)
	defer s.reclaims.Add(-1)
	s.reclaimSequence.Store(s.current.Load().sequence)
	writes, deletes := s.writes.Load(), s.deletes.Load()
	if err := s.Flush(); err != nil {
		return err
	}
	newlyDeleted := s.newlyDeletedBytes.Load()
	cuts, err := s.reclaimCuts()
	for i := 1; i < len(cuts) && err == nil && ctx.Err() == nil; i++ {
		err = s.compact(ctx, cuts[i-1], cuts[i])
		if headroom, _ := s.Headroom(); !headroom.Tight && !all {
			break
		}
	}
	if err == nil {
		s.reclaimed.writes.Store(writes)
		s.reclaimed.deletes.Store(deletes)
		s.newlyDeletedBytes.Add(-newlyDeleted)
	}
	return err
}

// compact rewrites the keys from start to end. Pebble retries for as long as the disk has no space, so Close ends it.
func (s *Store) compact(ctx context.Context, start, end []byte) error {
	if err := s.acquire(); err != nil {
		return err
	}
	return s.fail.runGuarded(func() error {
		defer s.users.Done()
		if err := s.markReclaimable(start, end); err != nil {
			return err
		}
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(s.closing, cancel)()
		return s.db.Compact(ctx, start, end, false)
	})
}

// reclaimCuts returns keys that divide the state into parts of about reclaimBytes.
func (s *Store) reclaimCuts() (cuts [][]byte, err error) {
	if err := s.acquire(); err != nil {
		return nil, err
	}
	defer s.users.Done()
	levels, err := s.db.SSTables()
	if err != nil {
		return nil, err
	}
	cuts = [][]byte{{byte(spaces[0])}}
	size := uint64(0)
	for _, table := range levels[len(levels)-1] { // the last level has nearly all of a large state
		if size += table.Size; size >= reclaimBytes {
			cuts, size = append(cuts, table.Largest.UserKey), 0
		}
	}
	return append(cuts, []byte{byte(spaces[len(spaces)-1]) + 1}), nil
}
