package collection_test

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/redis/collection"
	"github.com/quorate/quorate/internal/test/seeds"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/values"
)

// The stored form of a collection never changes. The digests are of the rows that release v0.2.0 stored for these changes.
func TestLarge_RowsAsReleased(t *testing.T) {
	setItemsMax(t, 8)
	for typ, want := range map[string]string{
		collection.Hash: "e24d457926c6c2b9",
		collection.List: "cf34b00f95c7df47",
		collection.ZSet: "1001ee95b3d42620",
	} {
		s, r, digest := newStored(t, typ), rand.NewPCG(1, 2), sha256.New()
		below := func(n int) int { return int(r.Uint64() % uint64(n)) }
		for step := range 900 {
			name := strings.Repeat("n", 130*below(2)) + fmt.Sprint(below(300))
			value := []quorate.Value{values.Int(int64(below(1 << 20))), values.Int(1), values.Bool(true), values.Bytes(name)}[below(4)]
			s.change(func(l *collection.Large) {
				at := below(l.Len() + 1)
				switch {
				case step > 500 && below(2) == 0:
					l.Remove(at, min(at+1+below(3), l.Len()))
				case typ == collection.List:
					l.Splice(at, at, []quorate.Value{value})
				case typ == collection.ZSet:
					l.Set(name, values.Float(float64(below(9))))
				default:
					l.Set(name, value)
				}
			})
			if step%50 == 0 {
				fmt.Fprint(digest, s.rows())
			}
		}
		if got := fmt.Sprintf("%.8x", digest.Sum(nil)); got != want {
			t.Errorf("%s: the digest of the rows is %s, want %s", typ, got, want)
		}
	}
}

// Delete follows a path and changes only counts above the leaf, where it can. Remove always takes the long way.
func TestLarge_Delete_LeavesTheRowsOfRemove(t *testing.T) {
	r := seeds.Random(t)
	for _, typ := range []string{collection.Hash, collection.ZSet} {
		setItemsMax(t, 4+r.IntN(12))
		deleting, removing := newStored(t, typ), newStored(t, typ)
		steps := testkit.Size(300, 1500)
		for step := range steps {
			names := make([]string, 1+r.IntN(4))
			for i := range names {
				names[i] = strings.Repeat("n", []int{0, 0, 0, 130}[r.IntN(4)]) + fmt.Sprint(r.IntN(steps/4))
			}
			score := values.Float(float64(r.IntN(20)))
			adds := r.IntN(steps) > step // it grows, and then shrinks
			deleting.change(func(deleted *collection.Large) {
				removing.change(func(removed *collection.Large) {
					for _, name := range names {
						if adds {
							deleted.Set(name, score)
							removed.Set(name, score)
							continue
						}
						at := removed.Find(name)
						if at >= 0 {
							removed.Remove(at, at+1)
						}
						if deleted.Delete(name) != (at >= 0) {
							t.Fatalf("%s, step %d: %q was at %d", typ, step, name, at)
						}
					}
				})
			})
			if step%10 == 0 && deleting.rows() != removing.rows() {
				t.Fatalf("%s, step %d: the rows differ:\n%s\n%s", typ, step, deleting.rows(), removing.rows())
			}
		}
	}
}

// rows returns the roots and the other rows, without the number of the collection, which is random.
func (s *stored) rows() string {
	var text strings.Builder
	fmt.Fprintf(&text, "%q", texts(s.value.List()[1:]))
	for _, key := range slices.Sorted(maps.Keys(s.state)) {
		fmt.Fprintf(&text, "%x %x", key[len(key)-8:], s.row(key))
	}
	return text.String()
}

// A batch keeps the rows that Write gives it, and may go back to them.
func TestLarge_WrittenRowsNeverChange(t *testing.T) {
	setItemsMax(t, 6)
	s := newStored(t, collection.ZSet)
	l := collection.Open(s.tx, s.value)
	var written, copies [][]byte
	for i := range 120 {
		l.Set(fmt.Sprint(i), values.Float(float64(i%7)))
		row := l.Write(s.tx, "key", nil)
		written, copies = append(written, row), append(copies, slices.Clone(row))
		for key := range s.state {
			written, copies = append(written, s.row(key)), append(copies, slices.Clone(s.row(key)))
		}
	}
	if !slices.EqualFunc(written, copies, slices.Equal) {
		t.Error("a row has changed after it was written")
	}
}

func (s *stored) row(key string) []byte {
	row, _ := s.state.Get([]byte(key))
	return row
}

// failure returns with what a function ends the command, or nil.
func failure(read func()) (cause any) {
	defer func() { cause = recover() }()
	read()
	return nil
}

func TestLarge_DamagedRowsFail(t *testing.T) {
	setItemsMax(t, 3)
	s := newStored(t, collection.Hash)
	s.change(func(l *collection.Large) {
		for i := range 16 {
			l.Set(fmt.Sprint(i), []quorate.Value{values.Int(1 << 20), values.Float(1), values.Bool(true), values.Bytes("text")}[i%4])
		}
	})
	for _, key := range slices.Sorted(maps.Keys(s.state))[1:] { // without the owner
		row := s.row(key)
		const length = 2 // its offset; it takes one byte here
		damaged := [][]byte{
			slices.Concat([]byte{9}, row[1:]),
			slices.Concat(row[:1], []byte{byte(values.KindMap)}, row[length:]),
			slices.Concat(row[:length], []byte{row[length] - 1}, row[length+1:]),
			slices.Concat(row[:length], []byte{row[length] + 2}, row[length+1:]),
			slices.Concat(row[:length], []byte{0}),
		}
		for end := range row {
			damaged = append(damaged, row[:end:end])
		}
		for _, bad := range damaged {
			s.state.Set([]byte(key), bad)
			cause := failure(func() { s.elements() })
			if _, unchecked := cause.(runtime.Error); cause == nil || unchecked {
				t.Fatalf("row %x instead of %x: %v", bad, row, cause)
			}
			for i := range 17 { // a search need not reach the damage
				cause := failure(func() { collection.Open(s.tx, s.value).Get(fmt.Sprint(i)) })
				if _, unchecked := cause.(runtime.Error); unchecked {
					t.Fatalf("a search in row %x instead of %x: %v", bad, row, cause)
				}
			}
		}
		s.state.Set([]byte(key), row)
	}
	if cause := failure(func() { s.elements() }); cause != nil {
		t.Fatalf("without damage: %v", cause)
	}
}

func TestLarge_ValuesOutliveChanges(t *testing.T) {
	setItemsMax(t, 4)
	s := newStored(t, collection.Hash)
	var got []quorate.Value
	for i := range 40 {
		s.change(func(l *collection.Large) {
			for _, text := range []string{"first", "other"} {
				l.Set(fmt.Sprint(i%20), values.Bytes(fmt.Sprint(text, i)))
				got = append(got, l.Get(fmt.Sprint(i%20)))
			}
		})
	}
	for i := range 40 {
		if got[2*i].Text() != fmt.Sprint("first", i) || got[2*i+1].Text() != fmt.Sprint("other", i) {
			t.Fatalf("the values of change %d are %v and %v", i, got[2*i], got[2*i+1])
		}
	}
}
