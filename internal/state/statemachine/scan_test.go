package statemachine_test

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/internal/test/seeds"
	"github.com/quorate/quorate/internal/types/codec"
	"github.com/quorate/quorate/values"
)

// parcel has a text and a Value, which a decoder could leave in the memory of a batch.
type parcel struct {
	Shelf string
	Text  string
	Label quorate.Value
}

var (
	parcels        = quorate.NewTable[string, parcel]("parcels")
	parcelsByShelf = quorate.NewIndex(parcels, "by_shelf", func(_ string, p parcel) (string, bool) { return p.Shelf, p.Shelf != "" })
	parcelService  = quorate.Define("parcels", parcels, parcelsByShelf)
)

// parcelKeysMax allows scans of several full batches.
const parcelKeysMax = 400

func parcelKey(n int) string { return fmt.Sprintf("%03d", n) }

func randomShelf(rng *rand.Rand) string { return []string{"", "a", "b", "c", "c", "c"}[rng.IntN(6)] }

// randomParcel has a size on either side of those at which a batch ends, and at which a row gets memory of its own.
func randomParcel(rng *rand.Rand) parcel {
	size := rng.IntN([]int{8, 8, 8, 8, 200, 200, 1500, 20_000}[rng.IntN(8)])
	letter := string(rune('a' + rng.IntN(26)))
	return parcel{randomShelf(rng), strings.Repeat(letter, size), values.List(values.Bytes(letter + letter))}
}

// keyedParcel is what a scan yields.
type keyedParcel struct {
	key string
	parcel
}

func (a keyedParcel) equal(b keyedParcel) bool {
	return a.key == b.key && a.Shelf == b.Shelf && a.Text == b.Text && a.Label.String() == b.Label.String()
}

// parcelModel is the table. A parcel in expiring expires an hour after it was written.
type parcelModel struct {
	rows     map[string]parcel
	expiring map[string]bool
}

// write makes the same random writes to the table and the model. Long runs of deletions become holes.
func (m parcelModel) write(rng *rand.Rand, tx *quorate.Tx, count int) {
	first, deletes := rng.IntN(parcelKeysMax), rng.IntN(3) == 0
	for n := first; n < min(first+count, parcelKeysMax); n++ {
		key := parcelKey(n)
		if deletes {
			parcels.Delete(tx, key)
			delete(m.rows, key)
			continue
		}
		var expiry time.Time
		if m.expiring[key] = rng.IntN(4) == 0; m.expiring[key] {
			expiry = tx.Now().Add(time.Hour)
		}
		m.rows[key] = randomParcel(rng)
		parcels.PutWithExpiry(tx, key, m.rows[key], expiry)
	}
}

// parcelScan is a scan of the table or the index, from low up to, but without, high.
type parcelScan struct {
	indexed, backward bool
	low, high         string
}

func randomParcelScan(rng *rand.Rand) parcelScan {
	s := parcelScan{indexed: rng.IntN(2) == 0, backward: rng.IntN(2) == 0, high: "z"}
	switch {
	case rng.IntN(2) == 0:
	case s.indexed:
		s.low, s.high = randomShelf(rng), randomShelf(rng)+"z"
	default:
		s.low, s.high = parcelKey(rng.IntN(parcelKeysMax/2)), parcelKey(rng.IntN(parcelKeysMax))
	}
	return s
}

func (s parcelScan) bounds() []quorate.Bound[string] {
	return []quorate.Bound[string]{quorate.From(s.low), quorate.Before(s.high)}
}

func (s parcelScan) method() func(quorate.Reader, ...quorate.Bound[string]) iter.Seq2[string, parcel] {
	switch {
	case s.indexed && s.backward:
		return parcelsByShelf.Backward
	case s.indexed:
		return parcelsByShelf.Range
	case s.backward:
		return parcels.Backward
	}
	return parcels.Range
}

// in returns what the scan must yield of some rows.
func (s parcelScan) in(rows map[string]parcel) (want []keyedParcel) {
	sortKey := func(one keyedParcel) string {
		if s.indexed {
			return one.Shelf
		}
		return one.key
	}
	for key, row := range rows {
		one := keyedParcel{key, row}
		if by := sortKey(one); by != "" && s.low <= by && by < s.high {
			want = append(want, one)
		}
	}
	slices.SortFunc(want, func(a, b keyedParcel) int {
		return cmp.Or(cmp.Compare(sortKey(a), sortKey(b)), cmp.Compare(a.key, b.key))
	})
	if s.backward {
		slices.Reverse(want)
	}
	return want
}

func mustBeParcels(t *testing.T, what string, s parcelScan, got, want []keyedParcel) {
	t.Helper()
	for i := range max(len(got), len(want)) {
		if i >= len(got) || i >= len(want) || !got[i].equal(want[i]) {
			t.Errorf("%s of %+v: got %d rows, want %d; they differ from row %d on", what, s, len(got), len(want), i)
			return
		}
	}
}

// checkLoop compares the rows only after the loop, when their batches have been overwritten. A second scan runs inside the loop.
func (s parcelScan) checkLoop(t *testing.T, rng *rand.Rand, view *quorate.View, rows map[string]parcel, nests bool) {
	want := s.in(rows)
	most := 1 + rng.IntN(2*len(want)+1)
	var got []keyedParcel
	for key, row := range s.method()(view, s.bounds()...) {
		if got = append(got, keyedParcel{key, row}); len(got) == most {
			break
		}
		if nests && rng.IntN(100) == 0 {
			randomParcelScan(rng).checkLoop(t, rng, view, rows, false)
		}
	}
	mustBeParcels(t, "loop", s, got, want[:min(most, len(want))])
}

func (s parcelScan) checkPages(t *testing.T, rng *rand.Rand, view *quorate.View, rows map[string]parcel) {
	var keep func(string, parcel) bool
	want := s.in(rows)
	if rng.IntN(2) == 0 {
		keep = func(key string, _ parcel) bool { row, _ := parcels.Get(view, key); return len(row.Text)%3 == 0 }
		want = slices.DeleteFunc(want, func(one keyedParcel) bool { return len(one.Text)%3 != 0 })
	}
	var got []keyedParcel
	for page := (quorate.Page[string, parcel]{More: true}); page.More; {
		var err error
		limit := 1 + rng.IntN(150)
		page, err = quorate.PageWhere(view, s.method(), keep, page.Next, limit, s.bounds()...)
		if err != nil || len(page.Keys) != min(limit, len(want)-len(got)) {
			t.Errorf("a page of %+v with the limit %d has %d of %d remaining rows: %v", s, limit, len(page.Keys), len(want)-len(got), err)
			return
		}
		for i, key := range page.Keys {
			got = append(got, keyedParcel{key, page.Rows[i]})
		}
	}
	mustBeParcels(t, "pages", s, got, want)
}

func (s parcelScan) checkKeys(t *testing.T, view *quorate.View, rows map[string]parcel) {
	s.backward = false
	var got []keyedParcel
	if s.indexed {
		for key, shelf := range parcelsByShelf.Keys(view, s.bounds()...) {
			got = append(got, keyedParcel{key, parcel{shelf, rows[key].Text, rows[key].Label}})
		}
		if count := parcelsByShelf.Count(view, s.bounds()...); count != len(got) {
			t.Errorf("the count of %+v is %d, with %d keys", s, count, len(got))
		}
	} else {
		for key := range parcels.Keys(view, s.bounds()...) {
			got = append(got, keyedParcel{key, rows[key]})
		}
	}
	mustBeParcels(t, "keys", s, got, s.in(rows))
}

// restrict may let the expiring rows of a view expire, and give it a user with rights for two ranges. It returns the remaining rows.
func (m parcelModel) restrict(rng *rand.Rand, view *quorate.View) map[string]parcel {
	at, rows := bridge.Handle(view).At(), maps.Clone(m.rows)
	if rng.IntN(3) == 0 {
		at.Time = at.Time.Add(2 * time.Hour)
		maps.DeleteFunc(rows, func(key string, _ parcel) bool { return m.expiring[key] })
	}
	if rng.IntN(3) == 0 {
		const prefix = "parcels\x00"
		low, high := parcelKey(1+rng.IntN(parcelKeysMax/2)), parcelKey(parcelKeysMax/2+1+rng.IntN(parcelKeysMax/2))
		at.User = &acl.User{Readable: acl.Ranges{{Start: prefix, End: prefix + low}, {Start: prefix + high, End: prefix + "z"}}}
		maps.DeleteFunc(rows, func(key string, _ parcel) bool { return low <= key && key < high })
	}
	return rows
}

// checkWritingLoop runs a loop that writes rows before and behind its position. It must get the newest value of each row that
// has stayed in its place since the scan began.
func (m parcelModel) checkWritingLoop(t *testing.T, rng *rand.Rand, tx *quorate.Tx) {
	s := randomParcelScan(rng)
	remaining := s.in(m.rows)
	for key, row := range s.method()(tx, s.bounds()...) {
		if len(remaining) == 0 || !(keyedParcel{key, row}).equal(keyedParcel{remaining[0].key, m.rows[remaining[0].key]}) {
			t.Errorf("a writing loop of %+v has got an unexpected row %s", s, key)
			return
		}
		remaining = remaining[1:]
		if rng.IntN(8) > 0 {
			continue
		}
		before := maps.Clone(m.rows)
		m.write(rng, tx, 1+rng.IntN(10))
		remaining = slices.DeleteFunc(remaining, func(one keyedParcel) bool {
			now, exists := m.rows[one.key]
			return !exists || s.indexed && now.Shelf != before[one.key].Shelf
		})
	}
	if len(remaining) > 0 {
		t.Errorf("a writing loop of %+v has missed row %s", s, remaining[0].key)
	}
}

func (r *replica) updateParcels(t *testing.T, fn func(*quorate.Tx)) {
	t.Helper()
	must(t, r.apply(t, bridge.Function(parcelService, func(tx *quorate.Tx) error { fn(tx); return nil }))[0].Err)
}

func (r *replica) viewParcels(ctx context.Context, fn func(*quorate.View)) error {
	return r.machine.RunView(ctx, 0, statemachine.Actor{}, time.Hour, func(view *quorate.View) error { fn(view); return nil })
}

func newParcelReplica(t *testing.T) *replica {
	r := newReplica(t, parcelService, statemachine.DefaultLimits)
	r.updateParcels(t, func(*quorate.Tx) {})
	must(t, r.viewParcels(t.Context(), func(view *quorate.View) {
		if !parcelsByShelf.Ready(view) {
			t.Error("the index is not ready, so its entries would not be read")
		}
	}))
	return r
}

func TestScan_AgreesWithAModel(t *testing.T) {
	rng := seeds.Random(t)
	r, m := newParcelReplica(t), parcelModel{map[string]parcel{}, map[string]bool{}}
	for round := 0; round < 40 && !t.Failed(); round++ {
		r.updateParcels(t, func(tx *quorate.Tx) {
			m.write(rng, tx, 1+rng.IntN(300))
			m.checkWritingLoop(t, rng, tx)
		})
		if rng.IntN(3) == 0 {
			must(t, r.machine.Flush())
		}
		for range 6 {
			must(t, r.viewParcels(t.Context(), func(view *quorate.View) {
				rows, s := m.restrict(rng, view), randomParcelScan(rng)
				s.checkLoop(t, rng, view, rows, true)
				s.checkPages(t, rng, view, rows)
				s.checkKeys(t, view, rows)
			}))
		}
	}
}

// scansOfParcels has each kind of scan, as a scan of keys.
var scansOfParcels = map[string]func(*quorate.View) iter.Seq[string]{
	"rows":          func(view *quorate.View) iter.Seq[string] { return firstOfPairs(parcels.Range(view)) },
	"keys":          func(view *quorate.View) iter.Seq[string] { return parcels.Keys(view) },
	"rows by index": func(view *quorate.View) iter.Seq[string] { return firstOfPairs(parcelsByShelf.Range(view)) },
	"keys by index": func(view *quorate.View) iter.Seq[string] { return firstOfPairs(parcelsByShelf.Keys(view)) },
}

func firstOfPairs[V any](pairs iter.Seq2[string, V]) iter.Seq[string] {
	return func(yield func(string) bool) { pairs(func(key string, _ V) bool { return yield(key) }) }
}

// insideBatch is a number of rows after which a scan has more rows in its batch.
const insideBatch = 20

func newFilledParcelReplica(t *testing.T) *replica {
	r := newParcelReplica(t)
	r.updateParcels(t, func(tx *quorate.Tx) {
		for n := range 100 {
			parcels.Put(tx, parcelKey(n), parcel{Shelf: "a"})
		}
	})
	return r
}

func TestScan_EndsInsideABatch(t *testing.T) {
	r := newFilledParcelReplica(t)
	for name, scan := range scansOfParcels {
		var next func() (string, bool)
		must(t, r.viewParcels(t.Context(), func(view *quorate.View) {
			var stop func()
			next, stop = iter.Pull(scan(view))
			t.Cleanup(stop)
			for range insideBatch {
				next()
			}
		}))
		func() {
			defer func() { _ = recover() }()
			key, _ := next()
			t.Errorf("%s: got row %q after the call has ended, instead of a panic", name, key)
		}()

		ctx, cancel := context.WithCancel(t.Context())
		count := 0
		err := r.viewParcels(ctx, func(view *quorate.View) {
			for range scan(view) {
				if count++; count == insideBatch {
					cancel()
				}
			}
		})
		cancel()
		if err == nil || count != insideBatch {
			t.Errorf("%s: got %d rows and the error %v, although the caller has left after %d", name, count, err, insideBatch)
		}
	}
}

// A row that cannot be read fails only a loop that gets to it. It fails the call also if the loop is on another goroutine.
func TestScan_DamagedRowInsideABatch(t *testing.T) {
	r := newFilledParcelReplica(t)
	r.replace(t, storage.Data, "parcels\x00"+parcelKey(insideBatch), []byte{0xff})
	for _, name := range []string{"rows", "rows by index"} {
		for _, most := range []int{insideBatch, insideBatch + 1} {
			count := 0
			err := r.viewParcels(t.Context(), func(view *quorate.View) {
				ended := make(chan struct{})
				go func() {
					defer close(ended)
					for range scansOfParcels[name](view) {
						if count++; count == most {
							break
						}
					}
				}()
				<-ended
			})
			if wantsError := most > insideBatch; count != insideBatch || (err != nil) != wantsError {
				t.Errorf("%s, at most %d: got %d rows and the error %v", name, most, count, err)
			}
		}
	}
}

// The function of a migration may keep a text, for example as the key of a cache. Later batches must not overwrite it.
func TestScan_MigrationKeepsItsTexts(t *testing.T) {
	type label struct{ Words quorate.Value }
	kept := map[string]string{}
	labels := quorate.Migrate(quorate.NewTable[string, label]("labels"), func(key string, old label) int {
		kept[key] = old.Words.List()[0].Text()
		return 1
	})
	service := quorate.Define("labels", labels)
	r := newReplica(t, service, statemachine.DefaultLimits)
	must(t, r.apply(t, bridge.Function(service, func(*quorate.Tx) error { return nil }))[0].Err)
	oldRow, err := codec.RowOf(reflect.TypeFor[label]())
	must(t, err)
	const count = 8
	for n := range count {
		stored, err := oldRow.Append(nil, reflect.ValueOf(&label{values.List(values.Bytes(parcelKey(n)))}).Elem(), nil)
		must(t, err)
		r.replace(t, storage.Data, "labels\x00"+parcelKey(n), stored)
	}
	must(t, r.viewParcels(t.Context(), func(view *quorate.View) {
		for range labels.Range(view) {
		}
	}))
	for n := range count {
		if key := parcelKey(n); kept[key] != key {
			t.Errorf("the text of row %s has become %q", key, kept[key])
		}
	}
}
