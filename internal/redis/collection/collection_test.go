package collection_test

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/redis/collection"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/internal/test/seeds"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/internal/types/codec"
	"github.com/quorate/quorate/values"
)

// setItemsMax sets the items of a node for one test.
func setItemsMax(t testing.TB, n int) {
	before := collection.ItemsMax
	collection.ItemsMax = n
	t.Cleanup(func() { collection.ItemsMax = before })
}

// stored is a collection in a state in memory, under one key.
type stored struct {
	t     testing.TB
	state inmem.State
	tx    *quorate.Tx
	value quorate.Value // of the key
}

func newStored(t testing.TB, typ string) *stored {
	s := &stored{t: t, state: make(inmem.State)}
	s.tx = bridge.NewTx(nil, s.state, core.ApplyContext{Revision: 1})
	s.value = write(collection.New(s.tx, typ), s.tx, "key")
	return s
}

// write writes a collection, and returns the value for its key.
func write(l *collection.Large, tx *quorate.Tx, key string) quorate.Value {
	encoded := l.Write(tx, key, nil)
	value, _ := codec.DecodeValue(encoded)
	return value
}

// change changes the collection and writes it.
func (s *stored) change(change func(l *collection.Large)) {
	l := collection.Open(s.tx, s.value)
	change(l)
	s.value = write(l, s.tx, "key")
	l.Release()
}

// elements returns all elements as text.
func (s *stored) elements() []string {
	l := collection.Open(s.tx, s.value)
	list, err := l.Slice(0, l.Len(), 1<<30)
	if err != nil {
		s.t.Fatal(err)
	}
	return texts(list)
}

func texts(list []quorate.Value) []string {
	all := make([]string, len(list))
	for i, v := range list {
		all[i] = v.String()
	}
	return all
}

// What is stored must remain readable: this is the example in node.go, and a sorted set.
func TestLarge_Format(t *testing.T) {
	root := values.Bytes("\x01\x01\x40" + strings.Repeat("\x00", 9) + "\x02\x03" + strings.Repeat("\x00", 9))
	s := newStored(t, collection.List)
	s.change(func(l *collection.Large) {
		for i := range 67 {
			l.Splice(i, i, []quorate.Value{values.Int(int64(i))})
		}
	})
	if head := s.value.List()[0].List(); !s.value.List()[1].Equal(root) || head[0].Text() != "list" || !head[2].Equal(values.Uint(3)) {
		t.Errorf("a list is stored as %v", s.value)
	}
	s = newStored(t, collection.ZSet)
	s.change(func(l *collection.Large) { l.Set("ann", values.Float(1.5)) })
	member := values.List(values.Bytes("ann"), values.Float(1.5))
	if list := s.value.List(); len(list) != 3 || !list[1].Equal(member) || !list[2].Equal(member) {
		t.Errorf("a sorted set is stored as %v", s.value)
	}
	if got := collection.NameKey("ann").Number; got != 1294219152446645 {
		t.Errorf("the place of a name has changed: %.0f", got)
	}
}

// TestLarge_ListsLikeSlices compares random changes with those of a slice.
func TestLarge_ListsLikeSlices(t *testing.T) {
	r := seeds.Random(t)
	for round := range testkit.Size(4, 20) {
		setItemsMax(t, 2+r.IntN(10))
		s, model := newStored(t, collection.List), []string{}
		for step := range 80 {
			from := r.IntN(len(model) + 1)
			to := from + r.IntN(min(len(model)-from, 1+r.IntN(20))+1)
			if r.IntN(3) == 0 {
				from = r.IntN(2) * len(model)
				to = from
			}
			var with []quorate.Value
			for range r.IntN(1 + r.IntN(30)) {
				with = append(with, values.Bytes(fmt.Sprint(step, " ", r.IntN(1000))))
			}
			s.change(func(l *collection.Large) { l.Splice(from, to, slices.Clone(with)) })
			model = slices.Replace(model, from, to, texts(with)...)
			if got := s.elements(); !slices.Equal(got, model) {
				t.Fatalf("round %d, step %d: splice(%d, %d, %d elements)\n got %q\nwant %q", round, step, from, to, len(with), got, model)
			}
			if len(model) == 0 {
				continue
			}
			from = r.IntN(len(model))
			to = from + r.IntN(len(model)-from+1)
			some, err := collection.Open(s.tx, s.value).Slice(from, to, 1<<30)
			if err != nil || !slices.Equal(texts(some), model[from:to]) {
				t.Fatalf("slice(%d, %d): %q, %v", from, to, some, err)
			}
		}
		s.change(func(l *collection.Large) { l.Remove(0, l.Len()) })
		if len(s.state) != 1 { // the owner
			t.Fatalf("an empty list has %d rows", len(s.state))
		}
	}
}

// TestLarge_SortedSetsLikeMaps compares random changes with those of a map. Some names have a long
// beginning in common.
func TestLarge_SortedSetsLikeMaps(t *testing.T) {
	r := seeds.Random(t)
	for round := range testkit.Size(2, 15) {
		setItemsMax(t, 2+r.IntN(10))
		s, model := newStored(t, collection.ZSet), make(map[string]float64)
		name := func() string { return strings.Repeat("n", 100*r.IntN(2)) + fmt.Sprint(r.IntN(200)) }
		for range 60 {
			some := []string{name(), name(), name(), name(), name(), name(), name(), name()}
			s.change(func(l *collection.Large) {
				for _, n := range some {
					_, exists := model[n]
					at := l.Find(n)
					if (at >= 0) != exists {
						t.Fatalf("round %d: find %q: %d", round, n, at)
					}
					if exists && r.IntN(2) == 0 {
						l.Remove(at, at+1)
						delete(model, n)
						continue
					}
					score := float64(r.IntN(5))
					if l.Set(n, values.Float(score)) == exists {
						t.Fatalf("round %d: set %q", round, n)
					}
					model[n] = score
				}
			})
			names := sortedNames(model)
			var want []string
			for _, n := range names {
				want = append(want, n, fmt.Sprint(model[n]))
			}
			if got := s.elements(); !slices.Equal(got, want) {
				t.Fatalf("round %d:\n got %q\nwant %q", round, got, want)
			}
			l := collection.Open(s.tx, s.value)
			for at, n := range names {
				if l.Find(n) != at || l.Get(n).Float() != model[n] {
					t.Fatalf("round %d: %q is at %d with %v, want %d with %v", round, n, l.Find(n), l.Get(n), at, model[n])
				}
			}
			key := collection.ScoreKey(float64(r.IntN(6)), name())
			want2 := len(slices.DeleteFunc(names, func(n string) bool { return !collection.ScoreKey(model[n], n).Before(key) }))
			if got := l.Search(func(k collection.Key) bool { return k.Before(key) }); got != want2 {
				t.Fatalf("round %d: %d members before %v, want %d", round, got, key, want2)
			}
		}
	}
}

// sortedNames returns the names in the order of their scores.
func sortedNames(scores map[string]float64) []string {
	names := make([]string, 0, len(scores))
	for name := range scores {
		names = append(names, name)
	}
	slices.SortFunc(names, func(a, b string) int { return cmp.Or(cmp.Compare(scores[a], scores[b]), strings.Compare(a, b)) })
	return names
}

// A queue, a stack and a window keep few and full nodes.
func TestLarge_NodesStayFull(t *testing.T) {
	testkit.Long(t)
	for name, push := range map[string]func(l *collection.Large, v quorate.Value){
		"at the start": func(l *collection.Large, v quorate.Value) { l.Splice(0, 0, []quorate.Value{v}) },
		"at the end":   func(l *collection.Large, v quorate.Value) { l.Splice(l.Len(), l.Len(), []quorate.Value{v}) },
	} {
		for _, length := range []int{1, 4_000} {
			s := newStored(t, collection.List)
			s.change(func(l *collection.Large) {
				for range 3_000 {
					push(l, values.Bytes(strings.Repeat("x", length)))
				}
			})
			each := min(collection.ItemsMax, collection.BytesMax/(length+4))
			if most := 3_000/each*102/100 + 4; len(s.state) > most {
				t.Errorf("%s, elements of %d bytes: %d rows, want at most %d", name, length, len(s.state), most)
			}
		}
	}
	s := newStored(t, collection.Hash)
	s.change(func(l *collection.Large) {
		for i := range 20_000 {
			l.Set(fmt.Sprint(i), values.Int(1))
		}
		for i := range 19_990 {
			at := l.Find(fmt.Sprint(i))
			l.Remove(at, at+1)
		}
	})
	if l := collection.Open(s.tx, s.value); len(s.state) > 2 || !l.IsSmall() {
		t.Errorf("a hash with %d fields has %d rows", l.Len(), len(s.state))
	}
}

func TestClean_LeavesTheCopy(t *testing.T) {
	setItemsMax(t, 4)
	state := make(inmem.State)
	tx := bridge.NewTx(nil, state, core.ApplyContext{Revision: 1})
	l := collection.New(tx, collection.List)
	l.Fill(slices.Repeat([]quorate.Value{values.Int(7)}, 100))
	original := write(l, tx, "original")
	each := len(state)
	copied := collection.Copy(tx, original, "copy")
	collection.Clean(tx, original)
	if l := collection.Open(tx, copied); l.Len() != 100 || len(state) != each {
		t.Errorf("the copy has %d elements, and %d rows are left, want %d", l.Len(), len(state), each)
	}
}

func TestLarge_Remove_ForgetsTheName(t *testing.T) {
	for _, typ := range []string{collection.Hash, collection.ZSet} {
		newStored(t, typ).change(func(l *collection.Large) {
			l.Set("ann", values.Float(1))
			l.Set("bob", values.Float(2))
			at := l.Find("ann")
			l.Remove(at, at+1)
			if l.Find("ann") >= 0 {
				t.Errorf("%s: a removed name is still found", typ)
			}
		})
	}
}
