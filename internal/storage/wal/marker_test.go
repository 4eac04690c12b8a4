package wal_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/quorate/quorate/internal/storage/wal"
)

const markerName = "0000000000000000.spare"

// afterPowerFailure returns the files that are durable once a log has been idle for a while.
func afterPowerFailure(t *testing.T, fs *vfs.MemFS) image {
	t.Helper()
	time.Sleep(wal.TornWindow)
	synctest.Wait()
	return imageOf(t, fs.CrashClone(vfs.CrashCloneCfg{RNG: rand.New(rand.NewPCG(0, 0))}))
}

// eachDamage calls fn with copies of a log in which one bit is flipped, or one sector is zeroed, up to the end of a text.
func eachDamage(t *testing.T, m image, last string, fn func(m image, what string)) {
	t.Helper()
	newest, end := lastSegment(t, m, []byte(last))
	for _, name := range m.names(".wal") {
		used := len(bytes.TrimRight(m[name], "\x00"))
		if name == newest {
			used = end + len(last)
		}
		for at := 0; at < used; at += 7 {
			damaged := m.clone()
			damaged[name][at] ^= 0x10
			fn(damaged, fmt.Sprintf("byte %d of %s", at, name))
		}
		for at := 0; at < used; at += 512 {
			damaged := m.clone()
			clear(damaged[name][at : at+512])
			fn(damaged, fmt.Sprintf("sector at %d of %s", at, name))
		}
	}
}

func TestOpen_NeverCutsABatchAfterTheWindow(t *testing.T) {
	// With the second size, the last batch ends where the segment ends.
	for name, c := range map[string]struct {
		size    int
		restart bool
	}{"small": {20, false}, "end of a segment": {1271, false}, "after a restart": {20, true}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				fs, want := vfs.NewCrashableMem(), state{entries: entries(1, 3, 1, c.size)}
				l := mustOpen(t, small(fs))
				for _, e := range want.entries {
					must(t, l.AppendAsync([]wal.Entry{e}))
				}
				must(t, l.WaitDurable(3))
				if c.restart {
					fs = fs.CrashClone(vfs.CrashCloneCfg{})
					mustClose(t, l)
					l = mustOpen(t, small(fs))
				}
				m := afterPowerFailure(t, fs)
				mustClose(t, l)
				eachDamage(t, m, "entry 3 of", func(m image, what string) {
					l, err := wal.Open(small(m.fs(t)))
					if err == nil {
						among(t, mustRead(t, l), []state{want}, what)
						mustClose(t, l)
					} else if !errors.Is(err, wal.ErrCorrupt) {
						t.Fatalf("%s: %v", what, err)
					}
				})
			})
		})
	}
}

func TestOpen_IgnoresADamagedMarker(t *testing.T) {
	want := state{entries: entries(1, 3, 1, 20)}
	m := unclosed(t, want.entries)
	for at := range 64 {
		for _, marker := range [][]byte{m[markerName][:at], append(append(bytes.Clone(m[markerName][:at]), 0x55), m[markerName][at+1:]...)} {
			damaged := m.clone()
			damaged[markerName] = marker
			l := mustOpen(t, small(damaged.fs(t)))
			among(t, mustRead(t, l), []state{want}, fmt.Sprint("byte ", at))
			mustClose(t, l)
		}
	}
}

func TestLog_MarkerIsWrittenOnceAndDelaysNoAppend(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var syncs atomic.Int64
		release := make(chan struct{})
		l := mustOpen(t, small(errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind == errorfs.OpFileSyncData && strings.HasSuffix(op.Path, markerName) && syncs.Add(1) == 2 {
				<-release
			}
			return nil
		}))))
		defer mustClose(t, l)
		for i := range uint64(3) {
			mustAppend(t, l, entry(i+1, 1, 20))
			time.Sleep(time.Hour)
		}
		close(release)
		time.Sleep(time.Hour)
		if got := syncs.Load(); got != 3 {
			t.Errorf("%d syncs, want those of Open, of the first entry and of the other two", got)
		}
	})
}

func TestOpen_AfterACleanStop_AnyDamageToCoveredEntriesIsAccepted(t *testing.T) {
	for name, tail := range map[string][]wal.Entry{"all are covered": nil, "a later term follows": entries(10, 11, 2, 20)} {
		t.Run(name, func(t *testing.T) {
			fs, model := vfs.NewMem(), state{entries: append(entries(1, 9, 1, 500), tail...)}
			l := mustOpen(t, small(fs))
			for _, e := range model.entries {
				mustAppend(t, l, e)
			}
			l.SetAgreed(9)
			mustClose(t, l)
			eachDamage(t, imageOf(t, fs), "entry 9 of", func(m image, what string) {
				if name, _ := lastSegment(t, imageOf(t, fs), []byte("entry 9 of")); tail != nil && !bytes.Contains(m[name], tail[0].Data) {
					return // the sector had that entry too
				}
				damaged := m.fs(t)
				for restart := range 2 {
					l, err := wal.Open(covering(damaged, 9, 1))
					if err != nil {
						t.Fatalf("%s, start %d: %v", what, restart, err)
					}
					mustBeSuffix(t, l, model, 9, what)
					if restart == 0 {
						mustClose(t, l)
					} else {
						mustRepair(t, l, damaged, what)
					}
				}
			})
		})
	}
}

func TestOpen_DiscardingTheLogSurvivesACrashAtAnyOperation(t *testing.T) {
	fs, model := vfs.NewMem(), state{entries: entries(1, 3, 1, 20)}
	l := mustOpen(t, small(fs))
	mustAppend(t, l, model.entries...)
	mustClose(t, l)
	m := imageOf(t, fs)
	clear(m[m.names(".wal")[0]])
	for operation := 1; ; operation++ {
		c := &crasher{mem: m.fs(t), kill: true, countdown: operation}
		if l, err := wal.Open(covering(errorfs.Wrap(c.mem, c), 3, 1)); err != nil {
			mustBeInjected(t, err)
		} else if err := errors.Join(l.TruncateDamaged(3), l.Close()); err != nil {
			mustBeInjected(t, err)
		}
		mustRepair(t, mustOpen(t, covering(c.mem, 3, 1)), c.mem, fmt.Sprint("operation ", operation))
		if c.next == nil {
			break
		}
	}
}

func TestReadRemains_EndsAtTheFirstLostEntry(t *testing.T) {
	fs := vfs.NewMem()
	l := mustOpen(t, small(fs))
	mustAppend(t, l, entries(1, 6, 1, 900)...)
	must(t, l.TruncateBack(4))
	want := append(entries(3, 4, 1, 900), entries(5, 9, 2, 900)...)
	mustAppend(t, l, want[2:]...)
	mustClose(t, l)
	m := imageOf(t, fs)
	for _, text := range []string{"entry 2 of", "entry 8 of"} {
		name, at := lastSegment(t, m, []byte(text))
		m[name][at]++
	}
	var got state
	must(t, wal.ReadRemains(small(m.fs(t)), 2, func(e wal.Entry) error {
		got.entries = append(got.entries, e)
		return nil
	}))
	among(t, got, []state{{entries: want[:5]}}, "the remains")
}
