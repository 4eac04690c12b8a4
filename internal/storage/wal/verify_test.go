package wal_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/quorate/quorate/internal/storage/reread"
	"github.com/quorate/quorate/internal/storage/wal"
	"github.com/quorate/quorate/internal/test/seeds"
)

// running is an open log in a synctest bubble, with its model and the damage that it has reported.
type running struct {
	*wal.Log
	t       *testing.T
	mem     *vfs.MemFS
	model   state
	reports []error
	// inject, if set, is asked before each I/O.
	inject atomic.Pointer[errorfs.InjectorFunc]
}

func newRunning(t *testing.T) *running {
	r := &running{t: t, mem: vfs.NewCrashableMem()}
	o := small(errorfs.Wrap(r.mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if inject := r.inject.Load(); inject != nil {
			return (*inject)(op)
		}
		return nil
	})))
	o.FS = reread.Classify(o.FS, dir+"/vote")
	o.OnDamage = func(err error) { r.reports = append(r.reports, err) }
	r.Log = mustOpen(t, o)
	t.Cleanup(func() { must(t, r.Close()) })
	return r
}

func (r *running) do(s step) {
	r.t.Helper()
	must(r.t, s.call(r.Log))
	r.model = s.outcomes[len(s.outcomes)-1]
	synctest.Wait()
}

// fill appends the entries 1 to 9 to three segments. A fourth one is prepared.
func (r *running) fill() {
	for i := range uint64(9) {
		r.do(appendOf(r.model, entries(i+1, i+1, 1, 1100)))
	}
}

func (r *running) flip(name string, offset int) {
	r.t.Helper()
	f, err := r.mem.OpenReadWrite(r.mem.PathJoin(dir, name), vfs.WriteCategoryUnspecified)
	must(r.t, err)
	b := make([]byte, 1)
	_, readErr := f.ReadAt(b, int64(offset))
	_, writeErr := f.WriteAt([]byte{b[0] ^ 0x10}, int64(offset))
	must(r.t, errors.Join(readErr, writeErr, f.Sync(), f.Close()))
}

func (r *running) verify() (segments []uint64) {
	r.t.Helper()
	must(r.t, r.Verify(0, nil, func(segment uint64) { segments = append(segments, segment) }))
	return segments
}

// mustReport checks that the log has reported damage once, in a file.
func (r *running) mustReport(name string) {
	r.t.Helper()
	if err := r.Damage(); !errors.Is(err, wal.ErrCorrupt) || !strings.Contains(err.Error(), name+" at offset") || len(r.reports) != 1 {
		r.t.Fatalf("Damage = %v, reported %v; want damage in %s", err, r.reports, name)
	}
}

// repair truncates the log past its damage.
func (r *running) repair() {
	r.t.Helper()
	last := r.DamagedIndex()
	truncate := frontStep(r.model, last+1)
	truncate.call = func(l *wal.Log) error { return l.TruncateDamaged(last) }
	r.do(truncate)
	if err := r.Damage(); err != nil {
		r.t.Fatalf("after a truncation up to %d: %v", last, err)
	}
}

// mustReopen checks that the log has the entries of the model after a crash.
func (r *running) mustReopen(what string) {
	r.t.Helper()
	l, err := wal.Open(small(r.mem.CrashClone(vfs.CrashCloneCfg{})))
	if err != nil {
		r.t.Fatalf("%s: %v", what, err)
	}
	defer mustClose(r.t, l)
	among(r.t, mustRead(r.t, l), []state{r.model}, what)
}

func segmentName(sequence int) string { return fmt.Sprintf("%016x.wal", sequence) }

func TestLog_Verify_FindsEachKindOfDamage(t *testing.T) {
	flipAt := func(text string, distance int) func(*running, string) {
		return func(r *running, name string) {
			at := bytes.Index(imageOf(r.t, r.mem)[name], []byte(text))
			if at < 0 {
				r.t.Fatalf("%s has no %q", name, text)
			}
			r.flip(name, at+distance)
		}
	}
	for name, c := range map[string]struct {
		segment int
		damage  func(r *running, name string)
		upTo    uint64
	}{
		"segment header":      {2, flipAt("quorwal", 33), 6},
		"open record":         {1, flipAt("quorwal", 60), 3},
		"record header":       {2, flipAt("entry 5 of", -20), 6},
		"payload":             {1, flipAt("entry 2 of", 500), 3},
		"padding":             {1, flipAt("entry 2 of", 1103), 3},
		"mark":                {2, flipAt("goes on\n", 2), 6},
		"last batch":          {3, flipAt("entry 9 of", 0), 9},
		"header of next file": {4, flipAt("quorwal", 8), 9},
		"missing file":        {2, func(r *running, name string) { must(r.t, r.mem.Remove(dir+"/"+name)) }, 6},
		"short file": {3, func(r *running, name string) {
			content := imageOf(r.t, r.mem)[name]
			f, err := r.mem.Create(dir+"/"+name, vfs.WriteCategoryUnspecified)
			must(r.t, err)
			_, err = f.Write(content[:len(content)-1])
			must(r.t, errors.Join(err, f.Close()))
		}, 9},
		"unreadable file": {2, func(r *running, name string) {
			r.inject.Store(new(errorfs.InjectorFunc(func(op errorfs.Op) error {
				if op.Kind == errorfs.OpFileReadAt && strings.HasSuffix(op.Path, name) {
					return errorfs.ErrInjected
				}
				return nil
			})))
		}, 6},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newRunning(t)
				r.fill()
				if got := r.verify(); !slices.Equal(got, []uint64{1, 2, 3, 4}) || r.Damage() != nil {
					t.Fatalf("verified the segments %v: %v", got, r.Damage())
				}
				c.damage(r, segmentName(c.segment))
				r.verify()
				r.verify()
				r.mustReport(segmentName(c.segment))
				r.do(appendOf(r.model, entries(10, 10, 1, 10)))
				if got := r.DamagedIndex(); got != c.upTo {
					t.Fatalf("DamagedIndex = %d, want %d", got, c.upTo)
				}
				must(t, r.TruncateDamaged(c.upTo-1))
				synctest.Wait()
				if r.FirstIndex() != c.upTo || r.Damage() == nil {
					t.Fatalf("after a partial truncation the log begins at %d: %v", r.FirstIndex(), r.Damage())
				}
				r.repair()
				r.mustReopen("after the repair")
			})
		})
	}
}

// Whichever byte of a random log is flipped, either Verify finds it or Open does not depend on it.
func TestLog_Verify_AnyFlippedByte(t *testing.T) {
	for seed := range seeds.From(t, 60) {
		synctest.Test(t, func(t *testing.T) {
			rng, r := rand.New(rand.NewPCG(seed, 0)), newRunning(t)
			for round := range 5 {
				for range rng.IntN(12) {
					r.do(randomStep(rng, r.model))
				}
				files := imageOf(t, r.mem)
				names := files.names(".wal")
				name := names[rng.IntN(len(names))]
				offset := rng.IntN(min(len(files[name]), len(bytes.TrimRight(files[name], "\x00"))+16))
				r.flip(name, offset)
				if r.verify(); r.Damage() != nil {
					for range rng.IntN(3) {
						r.do(randomStep(rng, r.model))
					}
					r.repair()
				}
				r.mustReopen(fmt.Sprintf("seed %d, round %d, %s at offset %d", seed, round, name, offset))
			}
		})
	}
}

// After a crash during a repair, Open refuses the log or has all entries that were not truncated.
func TestLog_TruncateDamaged_CrashAtAnyOperation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRunning(t)
		r.fill()
		r.flip(segmentName(3), 3000) // in the last batch
		r.verify()
		r.do(appendOf(r.model, entries(10, 11, 1, 10)))
		var mu sync.Mutex
		var crashes []*vfs.MemFS
		r.inject.Store(new(errorfs.InjectorFunc(func(errorfs.Op) error {
			mu.Lock()
			defer mu.Unlock()
			crashes = append(crashes, r.mem.CrashClone(vfs.CrashCloneCfg{}))
			return nil
		})))
		r.repair()
		r.inject.Store(nil)
		for i, disk := range crashes {
			if l, err := wal.Open(small(disk)); err == nil {
				among(t, mustRead(t, l), []state{r.model}, fmt.Sprint("crash ", i))
				mustClose(t, l)
			} else if !errors.Is(err, wal.ErrCorrupt) {
				t.Errorf("crash %d: %v", i, err)
			}
		}
		r.mustReopen("after the repair")
	})
}

func TestLog_Entry_DamageDoesNotStopTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRunning(t)
		r.fill()
		name, at := lastSegment(t, imageOf(t, r.mem), []byte("entry 7 of"))
		r.flip(name, at)
		for range 2 {
			if _, err := r.Entry(7); !errors.Is(err, wal.ErrCorrupt) {
				t.Fatalf("Entry = %v", err)
			}
		}
		r.mustReport(name)
		before := imageOf(t, r.mem)[name]
		r.do(appendOf(r.model, entries(10, 10, 1, 10)))
		if !bytes.Equal(before, imageOf(t, r.mem)[name]) {
			t.Error("the log has written to the damaged segment")
		}

		// Close does not leave the damaged segment behind.
		must(t, errors.Join(r.TruncateFront(10), r.Close()))
		r.model.entries = r.model.entries[9:]
		r.mustReopen("after Close")
	})
}

func TestLog_Verify_NoFalseAlarmUnderLoad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rng, mem := seeds.Random(t), vfs.NewMem()
		mem.UseWindowsSemantics(true)
		var model state
		for range 10 {
			o := small(mem)
			o.OnDamage = func(err error) { t.Errorf("false alarm: %v", err) }
			l := mustOpen(t, o)
			reading := make(chan struct{})
			go func() {
				defer close(reading)
				var err error
				for err == nil {
					err = l.Verify(0, func(int) error { reading <- struct{}{}; return nil }, func(uint64) {})
				}
				if !errors.Is(err, wal.ErrClosed) {
					t.Errorf("Verify = %v", err)
				}
			}()
			for range 100 {
				if rng.IntN(2) == 0 {
					<-reading
				}
				s := randomStep(rng, model)
				must(t, s.call(l))
				model = s.outcomes[len(s.outcomes)-1]
			}
			mustClose(t, l) // while Verify waits in its pace
			for range reading {
			}
		}
	})
}

func TestLog_Verify_ResumesAndEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRunning(t)
		r.fill()
		var got []uint64
		stop := errors.New("stop")
		pace := func(int) error {
			if len(got) == 2 {
				return stop
			}
			return nil
		}
		if err := r.Verify(1, pace, func(segment uint64) { got = append(got, segment) }); err != stop || !slices.Equal(got, []uint64{2, 3}) {
			t.Errorf("verified the segments %v: %v", got, err)
		}
		r.inject.Store(new(errorfs.InjectorFunc(func(errorfs.Op) error { return errorfs.ErrInjected })))
		if err := r.Verify(0, nil, nil); !errors.Is(err, errorfs.ErrInjected) || r.Damage() != nil {
			t.Errorf("on a failing disk, Verify = %v and Damage = %v", err, r.Damage())
		}
		r.inject.Store(nil)
	})
}

func TestLog_VerifyVote(t *testing.T) {
	for _, offsets := range [][]int{nil, {32}, {4096 + 4095}, {100, 5000}} {
		synctest.Test(t, func(t *testing.T) {
			r := newRunning(t)
			r.do(voteStep(r.model, wal.Vote{Term: 3, VotedTerm: 3, Candidate: []byte("n1")}))
			want := imageOf(t, r.mem)["vote"]
			for _, offset := range offsets {
				r.flip("vote", offset)
			}
			var writes []int64
			r.inject.Store(new(errorfs.InjectorFunc(func(op errorfs.Op) error {
				if op.Kind == errorfs.OpFileWriteAt {
					writes = append(writes, op.Offset)
				}
				return nil
			})))
			if rewritten, err := r.VerifyVote(); rewritten != (offsets != nil) || err != nil {
				t.Fatalf("flips at %v: VerifyVote = %v, %v", offsets, rewritten, err)
			}
			if offsets != nil && writes[0] != int64(offsets[0]/4096*4096) {
				t.Errorf("flips at %v: the valid copy was overwritten first: %v", offsets, writes)
			}
			if !bytes.Equal(imageOf(t, r.mem.CrashClone(vfs.CrashCloneCfg{}))["vote"], want) {
				t.Errorf("flips at %v: the vote was not durably repaired", offsets)
			}
		})
	}
}
