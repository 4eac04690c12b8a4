package storage

import (
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

func TestDeletionBurst_Postpones(t *testing.T) {
	const keys = 9_050_000
	for perSecond, want := range map[int64]int{0: 0, 100: 0, 50_000: 120, 100_000: 90} {
		synctest.Test(t, func(t *testing.T) {
			var burst deletionBurst
			seconds := 0
			for range 120 {
				burst.add(perSecond, keys*keyBytesMin)
				if burst.postpones() {
					seconds++
				}
				time.Sleep(time.Second)
			}
			if seconds != want {
				t.Errorf("%d deletions a second postpone compactions for %d of 120 seconds, want %d", perSecond, seconds, want)
			}
			time.Sleep(burstGapMax)
			if burst.postpones() {
				t.Errorf("%d deletions a second postpone compactions after their end", perSecond)
			}
			if burst.add(burstDeletes, keys*keyBytesMin); !burst.postpones() {
				t.Errorf("after %d deletions a second, the next burst postpones no compactions", perSecond)
			}
		})
	}
}

// The keys are deleted in rounds that each touch the whole range, as the entries of an index are.
func TestStore_BurstOfDeletions_IsCompactedAfterwards(t *testing.T) {
	const rounds = 4
	for _, reclaims := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			fs := vfs.NewMem()
			fs.TestingSetDiskUsage(vfs.DiskUsage{TotalBytes: 1 << 40, AvailBytes: 1 << 39})
			s, err := Open(Options{FS: fs, Dir: "state", Log: slog.New(slog.DiscardHandler)})
			if err != nil {
				t.Fatal(err)
			}
			defer s.Close()
			writeRound := func(round int, deleted bool) {
				var all []write
				for n := range burstDeletes {
					key := fmt.Appendf(nil, "d%08d", n*rounds+round)
					w := write{key: key, hash: s.seed.Hash(key), deleted: deleted}
					if !deleted {
						w.value = binary.BigEndian.AppendUint64(nil, rand.Uint64()) // it cannot be compressed
					}
					all = append(all, w)
				}
				if err := errors.Join(s.commit(all, Meta{Index: s.Meta().Index + 1}), s.Flush()); err != nil {
					t.Fatal(err)
				}
				time.Sleep(burstGapMax / 2)
			}
			for round := range rounds {
				writeRound(round, false)
			}
			if err := s.ReclaimAll(t.Context()); err != nil {
				t.Fatal(err)
			}
			before := s.db.Metrics().Compact.Count
			for round := range rounds {
				writeRound(round, true)
			}
			headroom, err := s.Headroom()
			if count := s.db.Metrics().Compact.Count - before; count > 0 || !headroom.Deleting || err != nil {
				t.Errorf("during the burst there were %d compactions, and Deleting is %v (%v)", count, headroom.Deleting, err)
			}
			if reclaims { // as on a disk that is nearly full
				if err := s.ReclaimAll(t.Context()); err != nil || !s.burst.postpones() {
					t.Errorf("ReclaimAll has waited for the end of the burst (%v)", err)
				}
			} else {
				time.Sleep(2 * burstGapMax)
			}
			if size := s.db.Metrics().Total().TablesSize; size > 4<<10 {
				t.Errorf("afterwards the tables have %d bytes (ReclaimAll: %v)", size, reclaims)
			}
		})
	}
}

// A burst postpones the compactions of level 0 too, but never until writes have to wait.
func TestStore_BurstOfDeletions_StopsNoWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, err := Open(Options{FS: vfs.NewMem(), Dir: "state", Log: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		deepest := int32(0)
		for range 2 * l0StopWritesSublevels {
			s.burst.add(burstDeletes, 1<<30)
			if err := errors.Join(s.SetMeta(Meta{Index: s.Meta().Index + 1}), s.Flush()); err != nil {
				t.Fatal(err)
			}
			deepest = max(deepest, s.db.Metrics().Levels[0].Sublevels)
			time.Sleep(2 * pollInterval)
		}
		if deepest != l0BacklogSublevels {
			t.Errorf("level 0 had up to %d sublevels, want %d", deepest, l0BacklogSublevels)
		}
	})
}
