package api_test

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/internal/test/sample"
	"github.com/quorate/quorate/internal/test/seeds"
)

// bounded is a bound and the condition it sets on keys.
type bounded[K any] struct {
	bound quorate.Bound[K]
	holds func(K) bool
	text  string
}

// drawBounds draws up to three bounds.
func drawBounds[K any](t *rapid.T, draw func(*rapid.T) K, compare func(a, b K) int) (list []bounded[K]) {
	for range rapid.IntRange(0, 3).Draw(t, "bounds") {
		key := draw(t)
		list = append(list, rapid.SampledFrom([]bounded[K]{
			{quorate.From(key), func(k K) bool { return compare(k, key) >= 0 }, fmt.Sprintf("from %+v", key)},
			{quorate.After(key), func(k K) bool { return compare(k, key) > 0 }, fmt.Sprintf("after %+v", key)},
			{quorate.Before(key), func(k K) bool { return compare(k, key) < 0 }, fmt.Sprintf("before %+v", key)},
			{quorate.UpTo(key), func(k K) bool { return compare(k, key) <= 0 }, fmt.Sprintf("up to %+v", key)},
			{quorate.Bound[K]{}, func(K) bool { return true }, "unbounded"},
		}).Draw(t, "bound"))
	}
	return list
}

// mustHold compares a range with those of the sorted keys that satisfy all bounds.
func mustHold[K comparable](t *rapid.T, got, keys []K, bounds []bounded[K]) {
	t.Helper()
	want, texts := slices.Clone(keys), ""
	for _, b := range bounds {
		want = slices.DeleteFunc(want, func(key K) bool { return !b.holds(key) })
		texts += b.text + "; "
	}
	if !slices.Equal(got, want) {
		t.Fatalf("%s%+v, want %+v", texts, got, want)
	}
}

func boundsOf[K any](list []bounded[K]) (bounds []quorate.Bound[K]) {
	for _, b := range list {
		bounds = append(bounds, b.bound)
	}
	return bounds
}

func TestTable_Range_Bounds(t *testing.T) {
	table, counters := quorate.NewTable[string, bool]("t"), quorate.NewCounters[string]("u")
	seeds.Check(t, func(t *rapid.T) {
		tx := sample.OnState(inmem.State{"s\x00a": {}, "t\x01a": {}, "t": {}, "u\x01a": {}, "v\x00a": {}})
		var keys []string
		for range rapid.IntRange(0, 12).Draw(t, "rows") {
			key := sample.DrawText(t)
			table.Put(tx, key, true)
			counters.Add(tx, key, 1)
			keys = append(keys, key)
		}
		slices.Sort(keys)
		keys = slices.Compact(keys)
		bounds := drawBounds(t, sample.DrawText, strings.Compare)
		if prefix := sample.DrawText(t); rapid.Bool().Draw(t, "prefix") {
			bounds = append(bounds, bounded[string]{
				quorate.Prefix(prefix), func(key string) bool { return strings.HasPrefix(key, prefix) }, fmt.Sprintf("prefix %q", prefix)})
		}
		mustHold(t, sample.KeysOf(table, &tx.View, boundsOf(bounds)...), keys, bounds)
		mustHold(t, slices.Collect(table.Keys(tx, boundsOf(bounds)...)), keys, bounds)
		var backward []string
		for key := range table.Backward(tx, boundsOf(bounds)...) {
			backward = append(backward, key)
		}
		slices.Reverse(backward)
		mustHold(t, backward, keys, bounds)
		var counted []string
		for key := range counters.Range(tx, boundsOf(bounds)...) {
			counted = append(counted, key)
		}
		mustHold(t, counted, keys, bounds)
	})
}

// A prefix can have any type of text.
func TestPrefix_NamedTypesAndBytes(t *testing.T) {
	tx := sample.OnState(inmem.State{})
	names, raws := quorate.NewTable[sample.KeyName, bool]("names"), quorate.NewTable[[]byte, bool]("raws")
	for _, key := range []string{"a", "ab", "b", "\xff", "\xff\xff\x00"} {
		names.Put(tx, sample.KeyName(key), true)
		raws.Put(tx, []byte(key), true)
	}
	if got := sample.KeysOf(names, &tx.View, quorate.Prefix(sample.KeyName("a"))); !slices.Equal(got, []sample.KeyName{"a", "ab"}) {
		t.Errorf("got %q", got)
	}
	if got := sample.KeysOf(raws, &tx.View, quorate.Prefix([]byte("\xff"))); len(got) != 2 || string(got[1]) != "\xff\xff\x00" {
		t.Errorf("got %q", got)
	}
}

// ledgerKey is for prefixes that end after each of its fields.
type ledgerKey struct {
	Account string
	Place   sample.KeyPlace
	Number  int8
	Note    sample.KeyName
}

func compareLedger(a, b ledgerKey) int {
	return cmp.Or(cmp.Compare(a.Account, b.Account), cmp.Compare(a.Place.Shelf, b.Place.Shelf),
		cmp.Compare(a.Place.Row, b.Place.Row), cmp.Compare(a.Number, b.Number), cmp.Compare(a.Note, b.Note))
}

func drawLedger(t *rapid.T) ledgerKey {
	text := rapid.SampledFrom([]string{"", "\x00", "a", "a\x00", "ab", "\xff"})
	return ledgerKey{text.Draw(t, "account"), sample.KeyPlace{Shelf: text.Draw(t, "shelf"), Row: rapid.Uint32Range(0, 1).Draw(t, "row")},
		int8(rapid.IntRange(-1, 1).Draw(t, "number")), sample.KeyName(text.Draw(t, "note"))}
}

func TestPrefixFields(t *testing.T) {
	table := quorate.NewTable[ledgerKey, bool]("t")
	seeds.Check(t, func(t *rapid.T) {
		tx := sample.OnState(inmem.State{})
		var keys []ledgerKey
		for range rapid.IntRange(0, 30).Draw(t, "rows") {
			keys = append(keys, drawLedger(t))
			table.Put(tx, keys[len(keys)-1], true)
		}
		slices.SortFunc(keys, compareLedger)
		keys = slices.Compact(keys)
		bounds := drawBounds(t, drawLedger, compareLedger)
		like := drawLedger(t)
		fields := rapid.IntRange(1, 3).Draw(t, "fields")
		holds := func(key ledgerKey) bool {
			return key.Account == like.Account && (fields < 2 || key.Place == like.Place) && (fields < 3 || key.Number == like.Number)
		}
		bounds = append(bounds, bounded[ledgerKey]{quorate.PrefixFields(like, fields), holds, fmt.Sprintf("%d fields of %+v", fields, like)})
		mustHold(t, sample.KeysOf(table, &tx.View, boundsOf(bounds)...), keys, bounds)
	})
}

func TestPrefixFields_InvalidCount(t *testing.T) {
	ledger, names := quorate.NewTable[ledgerKey, bool]("t"), quorate.NewTable[string, bool]("t")
	var view quorate.View
	for want, run := range map[string]func(){
		"quorate: PrefixFields(key, 0) for table t, whose key has 4 fields: use 1 to 3, or Get for a whole key": func() {
			ledger.Range(&view, quorate.PrefixFields(ledgerKey{}, 0))
		},
		"quorate: PrefixFields(key, 4) for table t, whose key has 4 fields: use 1 to 3, or Get for a whole key": func() {
			ledger.Keys(&view, quorate.PrefixFields(ledgerKey{}, 4))
		},
		"quorate: PrefixFields(key, -1) for table t, whose key has 4 fields: use 1 to 3, or Get for a whole key": func() {
			ledger.Backward(&view, quorate.PrefixFields(ledgerKey{}, -1))
		},
		"quorate: PrefixFields(key, 1) for table t, whose key is not a struct: use From, UpTo or Prefix": func() {
			names.Range(&view, quorate.PrefixFields("a", 1))
		},
		"quorate: PrefixFields(key, 2) for table t, whose key is not a struct: use From, UpTo or Prefix": func() {
			quorate.NewCounters[string]("t").Range(&view, quorate.PrefixFields("a", 2))
		},
	} {
		if _, refusal := sample.Panicking(func() bool { run(); return true }); refusal != want {
			t.Errorf("got %q, want %q", refusal, want)
		}
	}
}

// Pages of any size show every key once.
func TestTable_Range_Pages(t *testing.T) {
	table := quorate.NewTable[string, int]("t")
	tx := sample.OnState(inmem.State{})
	var want []string
	for i := range 20 {
		want = append(want, fmt.Sprintf("a/%02d", i))
		table.Put(tx, want[i], i)
	}
	table.Put(tx, "a", 0)
	table.Put(tx, "b", 0)
	for size := 1; size < 25; size++ {
		var (
			got   []string
			after quorate.Bound[string]
		)
		for len(got) <= len(want) {
			page := 0
			for key := range table.Range(tx, quorate.Prefix("a/"), after) {
				got, after = append(got, key), quorate.After(key)
				if page++; page == size {
					break
				}
			}
			if page < size {
				break
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("in pages of %d: %v, want %v", size, got, want)
		}
	}
}

// A range decodes only the rows that the loop uses. The others may even be damaged.
func TestTable_Range_ReadsOnlyWhatIsUsed(t *testing.T) {
	table := quorate.NewTable[string, int]("t")
	state := inmem.State{"t\x00c": {Value: "damaged"}}
	table.Put(sample.OnState(state), "a", 1)
	table.Put(sample.OnState(state), "b", 2)
	view := bridge.NewView(nil, state, core.ApplyContext{})
	sum := 0
	for _, n := range table.Range(view) {
		if sum += n; sum == 3 {
			break
		}
	}
	if sum != 3 {
		t.Errorf("the sum is %d", sum)
	}
}

// A command may change a table during a loop over it, and in a nested loop.
func TestTable_Range_DuringWrites(t *testing.T) {
	table := quorate.NewTable[string, int]("t")
	tx := sample.OnState(inmem.State{})
	for i, key := range []string{"a", "b", "c"} {
		table.Put(tx, key, i+1)
	}
	var got []string
	for key, n := range table.Range(tx) {
		for inner, m := range table.Range(tx, quorate.After(key)) {
			got = append(got, fmt.Sprintf("%s%d%s%d", key, n, inner, m))
			table.Put(tx, inner, 10*m)
		}
		table.Delete(tx, key)
	}
	if want := []string{"a1b2", "a1c3", "b20c30"}; !slices.Equal(got, want) || len(sample.KeysOf(table, &tx.View)) != 0 {
		t.Errorf("saw %v, want %v; left are %v", got, want, sample.KeysOf(table, &tx.View))
	}
}
