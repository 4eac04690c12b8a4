package storage_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/internal/test/seeds"
	"github.com/quorate/quorate/internal/test/testkit"
)

// modeled is a batch and a map that gets the same writes.
type modeled struct {
	t        *testing.T
	rng      *rand.Rand
	store    *storage.Store
	view     *storage.View
	batch    *storage.Batch
	now      model // with all writes
	accepted model // at the last Accept
	index    uint64
	// acceptedBytes is the result of Bytes at the last Accept.
	acceptedBytes int
	// unmerged holds the batches before this one that are not committed yet.
	unmerged []*storage.Batch
}

func (m *modeled) write() {
	sp, key := space[m.rng.IntN(len(space))], shortKey(m.rng)
	if m.rng.IntN(3) == 0 {
		m.batch.Delete(sp, key)
		delete(m.now, m.now.key(sp, key))
		return
	}
	value := value(m.rng, m.rng.IntN(20))
	m.batch.Set(sp, key, value)
	m.now[m.now.key(sp, key)] = string(value)
}

func (m *modeled) get() {
	sp, key := space[m.rng.IntN(len(space))], shortKey(m.rng)
	got, found := m.batch.Get(sp, key)
	want, there := m.now[m.now.key(sp, key)]
	if found != there || string(got) != want {
		m.t.Fatalf("Get(%c, %s) = %q, %v; want %q, %v", sp, key, got, found, want, there)
	}
}

func (m *modeled) scan() {
	sp := space[m.rng.IntN(len(space))]
	start, end := bounds(m.rng)
	want := m.now.scan(sp, start, end)
	if got := scanned(m.batch.Scan(sp, start, end).All()); !slices.Equal(got, want) {
		m.t.Fatalf("Scan(%c, %q, %q) = %q, want %q", sp, start, end, got, want)
	}
	if got, want := scanned(m.batch.ScanBackward(sp, start, end).All()), reversed(want); !slices.Equal(got, want) {
		m.t.Fatalf("ScanBackward(%c, %q, %q) = %q, want %q", sp, start, end, got, want)
	}
	if got := scanned(m.batch.ScanAhead(sp, start, end).All()); !slices.Equal(got, want) {
		m.t.Fatalf("ScanAhead(%c, %q, %q) = %q, want %q", sp, start, end, got, want)
	}
	mustShowKeys(m.t, m.batch.Keys(sp, start, end).All(), want)
}

// scanWriting writes during a scan in either direction, and sometimes nests another scan or ends it
// early. A scan must show exactly the keys that existed from its start on, with their newest
// values.
func (m *modeled) scanWriting() {
	start, end := bounds(m.rng)
	scan, backward := (*storage.Batch).Scan, m.rng.IntN(2) == 0
	if backward {
		scan = (*storage.Batch).ScanBackward
	} else if m.rng.IntN(2) == 0 {
		scan = (*storage.Batch).ScanAhead
	}
	shown := make(model) // the keys that existed from the start on
	for key := range m.now {
		shown[key] = ""
	}
	var got, want []string
	left := [2][]byte{start, end} // the range that the scan has not visited yet
	for key, value := range scan(m.batch, storage.Data, start, end).All() {
		got = append(got, string(key), string(value))
		want = append(want, m.expected(shown, left, backward)...)
		if !slices.Equal(got, want) {
			break
		}
		if m.rng.IntN(20) == 0 {
			return
		}
		if backward {
			left[1] = key
		} else {
			left[0] = append(key, 0)
		}
		for range m.rng.IntN(4) {
			m.write()
			maps.DeleteFunc(shown, func(key, _ string) bool { _, there := m.now[key]; return !there })
		}
		if m.rng.IntN(4) == 0 {
			m.scan()
		}
	}
	want = append(want, m.expected(shown, left, backward)...)
	if !slices.Equal(got, want) {
		m.t.Fatalf("a scan of %q to %q (backward: %v) with writes shows %q, want %q", start, end, backward, got, want)
	}
}

// expected returns the key that a scan visits next, and its value.
func (m *modeled) expected(shown model, left [2][]byte, backward bool) []string {
	all := m.now.scan(storage.Data, left[0], left[1])
	if backward {
		all = reversed(all)
	}
	for i := 0; i < len(all); i += 2 {
		if _, ok := shown[m.now.key(storage.Data, []byte(all[i]))]; ok {
			return all[i : i+2]
		}
	}
	return nil
}

func (m *modeled) accept() {
	m.batch.Accept()
	m.accepted = maps.Clone(m.now)
	m.acceptedBytes = m.batch.Bytes()
}

func (m *modeled) rollback() {
	m.batch.Rollback()
	m.now = maps.Clone(m.accepted)
	if m.batch.Bytes() != m.acceptedBytes {
		m.t.Fatalf("%d bytes after Rollback, want %d", m.batch.Bytes(), m.acceptedBytes)
	}
}

// savepoint writes and rolls the writes back, with a nested savepoint.
func (m *modeled) savepoint() {
	before, bytes := maps.Clone(m.now), m.batch.Bytes()
	restore := m.batch.Savepoint()
	for range m.rng.IntN(6) {
		m.write()
		m.get()
	}
	if m.rng.IntN(3) == 0 {
		m.savepoint()
	}
	if m.rng.IntN(3) == 0 {
		return
	}
	restore()
	m.now = before
	if m.batch.Bytes() != bytes {
		m.t.Fatalf("%d bytes after a rollback, want %d", m.batch.Bytes(), bytes)
	}
}

// commit ends the batch, commits all but the newest few, and begins the next one.
func (m *modeled) commit(kept int) {
	m.accept()
	for m.unmerged = append(m.unmerged, m.batch); len(m.unmerged) > kept; m.unmerged = m.unmerged[1:] {
		m.index++
		must(m.t, m.unmerged[0].Commit(storage.Meta{Index: m.index, Revision: m.index}))
	}
	m.view.Release()
	m.begin()
}

func (m *modeled) begin() {
	m.view = m.store.View()
	var earlier []storage.Unmerged
	for _, b := range m.unmerged {
		earlier = append(earlier, b.Share())
	}
	m.batch = m.view.BeginAfter(earlier, storage.Meta{Revision: m.index + uint64(len(earlier))})
	m.acceptedBytes = 0
}

func TestBatch_AgainstAModel(t *testing.T) {
	testkit.Long(t)
	rng := seeds.Random(t)
	for _, memtableBytes := range memtableSizes {
		batchAgainstAModel(t, rng, memtableBytes)
	}
}

func batchAgainstAModel(t *testing.T, rng *rand.Rand, memtableBytes int) {
	s, err := storage.Open(withMemtables(vfs.NewMem(), memtableBytes))
	must(t, err)
	defer mustClose(t, s)
	m := &modeled{t: t, rng: rng, store: s, now: make(model), accepted: make(model)}
	m.begin()
	steps := []struct {
		weight int
		do     func()
	}{{36, m.write}, {4, m.savepoint}, {20, m.get}, {10, m.scan}, {10, m.scanWriting}, {10, m.accept}, {6, m.rollback}, {4, func() { m.commit(rng.IntN(5)) }}}
	for range 4_000 {
		pick := rng.IntN(100)
		for _, step := range steps {
			if pick -= step.weight; pick < 0 {
				step.do()
				break
			}
		}
	}
	m.commit(0)
	mustEqual(t, s, m.now)
}

// TestBatch_Scan_DeletedAndAddedAgain shows why scans do not show added keys: the result must not
// depend on whether a delete was committed before the batch or is part of it.
func TestBatch_Scan_DeletedAndAddedAgain(t *testing.T) {
	for _, together := range []bool{true, false} {
		s := mustOpenMem(t)
		mustPut(t, s, 1, "a", "1", "b", "1", "c", "1")
		b := begin(s)
		b.Delete(storage.Data, []byte("b"))
		b.Accept()
		if !together {
			must(t, b.Commit(storage.Meta{Index: 2, Revision: 2}))
			b = begin(s)
		}
		var keys []string
		for key := range b.Scan(storage.Data, nil, nil).All() {
			keys = append(keys, string(key))
			b.Set(storage.Data, []byte("b"), []byte("2"))
		}
		if !slices.Equal(keys, []string{"a", "c"}) {
			t.Errorf("delete in the same batch: %v; the scan shows %v", together, keys)
		}
	}
}

func TestBatch_Scan_CallerPanics(t *testing.T) {
	s := mustOpenMem(t) // closing it fails if an iterator is open
	mustPut(t, s, 1, "a", "1")
	panicking := func(scan func(func([]byte, []byte) bool)) {
		defer func() { _ = recover() }()
		for range scan {
			panic("during a scan")
		}
	}
	panicking(begin(s).Scan(storage.Data, nil, nil).All())
	panicking(begin(s).ScanBackward(storage.Data, nil, nil).All())
	v := s.View()
	panicking(v.Scan(nil, nil))
	panicking(v.ScanBackward(nil, nil))
	v.Release()
}

func TestBatch_Scan_EndBeforeStart(t *testing.T) {
	s := mustOpenMem(t)
	mustPut(t, s, 1, "a", "1", "b", "1")
	b := begin(s)
	b.Set(storage.Data, []byte("c"), nil)
	for _, r := range [][2][]byte{{[]byte("b"), []byte("a")}, {nil, {}}, {[]byte("b"), []byte("b")}} {
		mustShow(t, "a batch", storage.DataState{Batch: b}, nil, r[0], r[1])
		v := s.View()
		mustShow(t, "a view", v, nil, r[0], r[1])
		v.Release()
	}
	b.Rollback()
}

// TestBatch_Scan_AlternatingWithWrites does what a queue does in one entry. Sorting all writes for
// each scan would take a minute.
func TestBatch_Scan_AlternatingWithWrites(t *testing.T) {
	testkit.Long(t)
	b := begin(mustOpenMem(t))
	const count = 10_000
	for i := range count {
		b.Set(storage.Data, fmt.Appendf(nil, "%08d", (i*7919)%count), nil)
		for key := range b.Scan(storage.Data, nil, nil).All() {
			if i == count-1 && string(key) != "00000000" {
				t.Errorf("the first key is %s", key)
			}
			break
		}
		b.Accept()
	}
	if got := len(scanned(b.Scan(storage.Data, nil, nil).All())); got != 2*count {
		t.Errorf("the scan shows %d keys and values, want %d", got, 2*count)
	}
}

// TestBatch_Scan_WhileWriting writes to keys that a long scan has not visited yet.
func TestBatch_Scan_WhileWriting(t *testing.T) {
	s := mustOpenMem(t)
	const count = 1000
	key := func(i int) []byte { return fmt.Appendf(nil, "%04d", i) }
	var pairs []string
	for i := 0; i < count; i += 2 {
		pairs = append(pairs, string(key(i)), "old")
	}
	mustPut(t, s, 1, pairs...)
	b := begin(s)
	for i := 1; i < count; i += 2 { // half of the keys are in the batch
		b.Set(storage.Data, key(i), []byte("old"))
	}
	var got, want []string
	written := 0
	for name, value := range b.Scan(storage.Data, nil, nil).All() {
		got = append(got, string(name), string(value))
		for ; written < min(count, len(got)+30); written++ {
			i := written
			switch {
			case i < 2 || i%5 < 2:
				want = append(want, string(key(i)), "old")
			case i%5 == 2:
				b.Set(storage.Data, key(i), []byte("new"))
				want = append(want, string(key(i)), "new")
			case i%5 == 3:
				b.Delete(storage.Data, key(i))
			default: // a key that was deleted and added again is not shown
				b.Delete(storage.Data, key(i))
				b.Set(storage.Data, key(i), []byte("new"))
			}
			b.Set(storage.Data, append(key(i), "added"...), nil)
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("the scan shows %q, want %q", got, want)
	}
}
