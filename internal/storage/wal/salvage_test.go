package wal_test

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/quorate/quorate/internal/base/level"
	"github.com/quorate/quorate/internal/storage/wal"
	"github.com/quorate/quorate/internal/test/seeds"
	"github.com/quorate/quorate/internal/test/testkit"
)

func covering(fs vfs.FS, index, term uint64) wal.Options {
	o := small(fs)
	o.Covered, o.CoveredTerm = index, term
	return o
}

// randomHistory returns the files of a log after random steps, and its content. The log is closed, or its process killed.
func randomHistory(t *testing.T, rng *rand.Rand, closed bool) (image, state) {
	t.Helper()
	fs := vfs.NewCrashableMem()
	l := mustOpen(t, small(fs))
	var model state
	for range 5 + rng.IntN(40) {
		s := randomStep(rng, model)
		must(t, s.call(l))
		model = s.outcomes[len(s.outcomes)-1]
		if rng.IntN(10) == 0 {
			mustClose(t, l)
			l = mustOpen(t, small(fs))
		}
	}
	files := crashImageOf(t, fs)
	mustClose(t, l)
	if closed {
		files = imageOf(t, fs)
	}
	return files, model
}

// damageAtRandom removes a segment, cuts it short, or changes its header or a range of its records.
func damageAtRandom(rng *rand.Rand, m image) {
	names := m.names(".wal")
	if len(names) == 0 {
		return
	}
	name := names[rng.IntN(len(names))]
	b := m[name]
	switch used, kind := len(bytes.TrimRight(b, "\x00")), rng.IntN(10); {
	case kind == 0 || used < headerBytes:
		delete(m, name)
	case kind == 1:
		m[name] = b[:rng.IntN(len(b))]
	case kind == 2:
		b[rng.IntN(headerBytes)] ^= 1
	default:
		at := rng.IntN(used)
		for i := range min([]int{1, 60, 600}[rng.IntN(3)], used-at) {
			b[at+i] ^= byte(1 + rng.IntN(255))
		}
	}
}

// mustBeSuffix checks that a log has the end of the model and all entries after covered, and returns its content.
func mustBeSuffix(t *testing.T, l *wal.Log, model state, covered uint64, what string) state {
	t.Helper()
	got := mustRead(t, l)
	lost := max(len(model.entries)-len(got.entries), 0)
	if d := got.difference(state{model.entries[lost:], model.vote}); d != "" {
		t.Fatalf("%s: the log is no suffix of %s: %s", what, model.span(), d)
	}
	if lost > 0 && model.entries[lost-1].Index > covered {
		t.Fatalf("%s: entry %d is lost, the snapshot covers %d", what, model.entries[lost-1].Index, covered)
	}
	return got
}

// mustRepair repairs and closes a salvaged log, and checks that it then opens without a snapshot.
func mustRepair(t *testing.T, l *wal.Log, fs vfs.FS, what string) {
	t.Helper()
	must(t, l.Verify(0, nil, func(uint64) {}))
	must(t, l.TruncateDamaged(math.MaxUint64))
	mustAppend(t, l, entry(l.LastIndex()+1, 99, 10))
	want := mustRead(t, l)
	mustClose(t, l)
	l, err := wal.Open(small(fs))
	if err != nil {
		t.Fatalf("%s: Open after the repair: %v", what, err)
	}
	among(t, mustRead(t, l), []state{want}, what)
	mustClose(t, l)
}

func TestOpen_SalvagesTheRightSuffixOrRefuses(t *testing.T) {
	for seed := range seeds.From(t, testkit.Size[uint64](30, 600)) {
		rng := rand.New(rand.NewPCG(seed, 3))
		sound, model := randomHistory(t, rng, rng.IntN(2) == 0)
		for round := range 12 {
			what := fmt.Sprintf("seed %d, round %d", seed, round)
			m := sound.clone()
			for range 1 + rng.IntN(3) {
				damageAtRandom(rng, m)
			}
			if l, err := wal.Open(small(m.fs(t))); err == nil {
				mustClose(t, l) // the damage is harmless, or looks like a torn tail
				continue
			} else if errors.Is(err, level.ErrNewer) {
				continue // the damage looks like the header of a later release
			}
			covered := max(model.last()+2, 12) - rng.Uint64N(12)
			fs, reports := m.fs(t), 0
			o := covering(fs, covered, model.vote.Term)
			o.OnDamage = func(error) { reports++ }
			l, err := wal.Open(o)
			if errors.Is(err, wal.ErrCorrupt) && reports == 0 {
				continue
			}
			if err != nil || reports != 1 {
				t.Fatalf("%s: Open = %v, after %d reports of damage", what, err, reports)
			}
			got := mustBeSuffix(t, l, model, covered, what)
			if rng.IntN(2) == 0 { // a restart before the repair
				mustClose(t, l)
				l = mustOpen(t, o)
				among(t, mustRead(t, l), []state{got}, what)
			}
			mustRepair(t, l, fs, what)
		}
	}
}

func TestOpen_AcceptsDamageToCoveredEntries(t *testing.T) {
	for seed := range seeds.From(t, testkit.Size[uint64](20, 400)) {
		rng := rand.New(rand.NewPCG(seed, 4))
		m, model := randomHistory(t, rng, true)
		fs := m.fs(t)
		l := mustOpen(t, small(fs))
		added := entries(model.last()+1, model.last()+12, 77, 20+rng.IntN(600))
		for batch := range slices.Chunk(added, 1+rng.IntN(5)) {
			mustAppend(t, l, batch...)
		}
		mustClose(t, l)
		model.entries = append(model.entries, added...)
		m = imageOf(t, fs)
		hit := added[:1+rng.IntN(len(added)-1)]
		covered := hit[len(hit)-1].Index
		for _, i := range rng.Perm(len(hit))[:min(len(hit), 2)] {
			name, at := lastSegment(t, m, fmt.Appendf(nil, "entry %d of term 77", hit[i].Index))
			m[name][at-recordBytes+rng.IntN(recordBytes+len(hit[i].Data))] ^= 0x10
		}
		what := fmt.Sprintf("seed %d", seed)
		fs = m.fs(t)
		mustBeCorrupt(t, fs)
		l, err := wal.Open(covering(fs, covered, 77))
		if err != nil || l.Damage() == nil {
			t.Fatalf("%s: Open = %v, or it reports no damage", what, err)
		}
		mustBeSuffix(t, l, model, covered, what)
		mustRepair(t, l, fs, what)
	}
}

func TestOpen_SalvageNeedsProof(t *testing.T) {
	m := unclosed(t, entries(1, 3, 1, 1000), entries(4, 6, 1, 1000), entries(7, 8, 2, 1000), entries(9, 9, 2, 10))
	hit := func(texts ...string) func(image) {
		return func(m image) {
			for _, text := range texts {
				name, at := lastSegment(t, m, []byte(text))
				m[name][at]++
			}
		}
	}
	names := m.names(".wal")
	newest, _ := lastSegment(t, m, []byte("entry 9 of"))
	for name, c := range map[string]struct {
		damage               func(image)
		covered, term, first uint64 // first is 0 for a refusal
	}{
		"oldest file missing":     {func(m image) { delete(m, names[0]) }, 4, 1, 4},
		"middle file missing":     {func(m image) { delete(m, names[1]) }, 7, 2, 7},
		"middle header":           {func(m image) { m[names[1]][20]++ }, 7, 2, 7},
		"newest header":           {func(m image) { m[newest][20]++ }, 9, 2, 0},
		"last covered entry":      {hit("entry 5 of"), 5, 1, 6},
		"before the last batch":   {hit("entry 8 of"), 8, 2, 9},
		"entry after a snapshot":  {hit("entry 5 of"), 4, 1, 0},
		"term cannot be checked":  {hit("entry 6 of"), 6, 1, 0},
		"last batch damaged, too": {hit("entry 2 of", "entry 9 of"), 5, 1, 0},
	} {
		t.Run(name, func(t *testing.T) {
			files := m.clone()
			c.damage(files)
			fs := files.fs(t)
			l, err := wal.Open(covering(fs, c.covered, c.term))
			if c.first == 0 {
				if !errors.Is(err, wal.ErrCorrupt) {
					t.Fatalf("Open = %v, want ErrCorrupt", err)
				}
				return
			}
			must(t, err)
			if l.FirstIndex() != c.first || l.LastIndex() != 9 {
				t.Errorf("the log has %d..%d, want %d..9", l.FirstIndex(), l.LastIndex(), c.first)
			}
			mustRepair(t, l, fs, name)
		})
	}
}

// TestOpen_SalvageIgnoresATornBatch destroys the records that have replaced the beginning of a torn batch.
func TestOpen_SalvageIgnoresATornBatch(t *testing.T) {
	m := unclosed(t, entries(1, 3, 1, 100), entries(4, 9, 1, 100))
	name, torn := lastSegment(t, m, []byte("entry 4 of"))
	m[name][torn]++
	fs := m.fs(t)
	mustClose(t, mustOpen(t, small(fs)))
	m = imageOf(t, fs)
	delete(m, markerName) // it knows that no entry is needed
	_, from := lastSegment(t, m, []byte("entry 3 of"))
	clear(m[name][from : torn+recordBytes])
	if _, err := wal.Open(covering(m.fs(t), 8, 1)); !errors.Is(err, wal.ErrCorrupt) {
		t.Fatalf("Open = %v, want ErrCorrupt: entries that were cut off are back", err)
	}
}

func TestOpen_SalvageSurvivesACrashAtAnyOperation(t *testing.T) {
	model := state{entries: entries(1, 9, 1, 1000)}
	for _, text := range []string{"entry 2 of", "entry 7 of"} {
		m := unclosed(t, slices.Collect(slices.Chunk(model.entries, 3))...)
		mem := m.fs(t)
		mustClose(t, mustOpen(t, small(mem)))
		m = imageOf(t, mem)
		name, at := lastSegment(t, m, []byte(text))
		m[name][at]++
		for operation := 1; ; operation++ {
			c := &crasher{mem: m.fs(t), kill: true, countdown: operation}
			if l, err := wal.Open(covering(errorfs.Wrap(c.mem, c), 7, 1)); err != nil {
				mustBeInjected(t, err)
			} else if err := errors.Join(l.TruncateDamaged(7), l.Close()); err != nil {
				mustBeInjected(t, err)
			}
			what := fmt.Sprintf("%s, operation %d", text, operation)
			l := mustOpen(t, covering(c.mem, 7, 1))
			mustBeSuffix(t, l, model, 7, what)
			mustRepair(t, l, c.mem, what)
			if c.next == nil {
				break
			}
		}
	}
}
