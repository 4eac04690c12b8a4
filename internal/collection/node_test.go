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
	"github.com/quorate/quorate/internal/collection"
	"github.com/quorate/quorate/values"
)

// Nodes of release 6dd6c22 maintain the same collections. The digests are of the rows that it stores for these changes.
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
				fmt.Fprintf(digest, "%q", texts(s.value.List()[1:]))
				for _, key := range slices.Sorted(maps.Keys(s.state)) {
					fmt.Fprintf(digest, "%x %x", key[len(key)-8:], s.row(key)) // the number of the collection is random
				}
			}
		}
		if got := fmt.Sprintf("%.8x", digest.Sum(nil)); got != want {
			t.Errorf("%s: the digest of the rows is %s, want %s", typ, got, want)
		}
	}
}

func (s *stored) row(key string) []byte {
	row, _ := s.state.Get([]byte(key))
	return row
}

// failure returns with what reading all elements ends the command, or nil.
func (s *stored) failure() (cause any) {
	defer func() { cause = recover() }()
	s.elements()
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
			cause := s.failure()
			if _, unchecked := cause.(runtime.Error); cause == nil || unchecked {
				t.Fatalf("row %x instead of %x: %v", bad, row, cause)
			}
		}
		s.state.Set([]byte(key), row)
	}
	if cause := s.failure(); cause != nil {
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
