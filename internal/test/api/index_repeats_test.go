package api_test

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/internal/test/seeds"
	"github.com/quorate/quorate/internal/types/index"
	"github.com/quorate/quorate/quoratetest"
)

// tagged is a table of posts with an index of their tags, whose function counts the tags that it has returned.
type tagged struct {
	posts   quorate.Table[int, []int]
	byTag   quorate.Index[int, int, []int]
	service *quorate.Service
	work    int
}

func newTagged() *tagged {
	s := &tagged{posts: quorate.NewTable[int, []int]("posts")}
	s.byTag = quorate.NewMultiIndex(s.posts, "tag", func(_ int, tags []int) []int { s.work += len(tags); return tags })
	s.service = quorate.Define("blog", s.byTag)
	return s
}

type tagListing = func(quorate.Reader, ...quorate.Bound[int]) iter.Seq2[int, []int]

// inPages returns the keys of all pages of a listing.
func inPages(t *testing.T, from quorate.Reader, rows tagListing, limit int, bounds ...quorate.Bound[int]) (keys []int) {
	for page := (quorate.Page[int, []int]{More: true}); page.More; keys = append(keys, page.Keys...) {
		var err error
		if page, err = quorate.PageOf(from, rows, page.Next, limit, bounds...); err != nil {
			t.Fatal(err)
		}
	}
	return keys
}

// compareWithModel checks each way of reading the tags from low to high.
func (s *tagged) compareWithModel(t *testing.T, r *rand.Rand, from quorate.Reader, model map[int][]int) {
	low, high := r.IntN(6), 4+r.IntN(8)
	bounds := []quorate.Bound[int]{quorate.From(low), quorate.UpTo(high)}
	var entries [][2]int // tag and post
	for id, tags := range model {
		for _, tag := range slices.Compact(slices.Sorted(slices.Values(tags))) {
			if low <= tag && tag <= high {
				entries = append(entries, [2]int{tag, id})
			}
		}
	}
	slices.SortFunc(entries, func(a, b [2]int) int { return cmp.Or(cmp.Compare(a[0], b[0]), cmp.Compare(a[1], b[1])) })
	var keys [][2]int
	for id, tag := range s.byTag.Keys(from, bounds...) {
		keys = append(keys, [2]int{tag, id})
	}
	if !slices.Equal(keys, entries) {
		t.Fatalf("Keys yields %v, want %v", keys, entries)
	}
	for direction, rows := range []tagListing{s.byTag.Range, s.byTag.Backward} {
		var want, firstTags []int
		for _, entry := range entries {
			if !slices.Contains(want, entry[1]) {
				want, firstTags = append(want, entry[1]), append(firstTags, entry[0])
			}
		}
		if got := inPages(t, from, rows, 1+r.IntN(5), bounds...); !slices.Equal(got, want) {
			t.Fatalf("direction %d: the pages have %v, want %v", direction, got, want)
		}
		for skipped := 0; skipped <= len(want); skipped += 1 + r.IntN(4) {
			rest := bounds
			if skipped > 0 {
				rest = append(slices.Clip(bounds), s.byTag.Resume(firstTags[skipped-1], want[skipped-1]))
			}
			var got []int
			for id := range rows(from, rest...) {
				got = append(got, id)
			}
			if !slices.Equal(got, want[skipped:]) || direction == 0 && s.byTag.Count(from, rest...) != len(got) {
				t.Fatalf("direction %d, after %d rows: got %v and the count %d, want %v", direction, skipped, got, s.byTag.Count(from, rest...), want[skipped:])
			}
		}
		slices.Reverse(entries)
	}
}

func TestMultiIndex_YieldsEachRowOnce(t *testing.T) {
	for seed := range seeds.From(t, 30) {
		r, s, model := rand.New(rand.NewPCG(seed, 0)), newTagged(), make(map[int][]int)
		for id := range r.IntN(40) {
			for range r.IntN(6) {
				model[id] = append(model[id], r.IntN(12))
			}
		}
		store := func(tx *quorate.Tx) {
			for id, tags := range model {
				s.posts.Put(tx, id, tags)
			}
		}
		db := quoratetest.NewLocal(t, s.service)
		mustUpdate(t, db, store)
		if err := db.View(t.Context(), func(view *quorate.View) error { s.compareWithModel(t, r, view, model); return nil }); err != nil {
			t.Fatal(err)
		}
		for _, isReady := range []bool{true, false} {
			state := inmem.New(s.service).Data
			if !isReady {
				state.Delete(index.ID{Table: "posts", Name: "tag"}.ReadyKey())
			}
			tx := bridge.NewTx(s.service, state, core.ApplyContext{Revision: 1, Scans: &index.ScanBudget{TimeMax: time.Hour}})
			store(tx)
			s.compareWithModel(t, r, tx, model)

			// A loop that takes from each row the tag at which it has found it does not meet the row again.
			visits := make(map[int]int)
			for id, tags := range s.byTag.Range(tx) {
				visits[id]++
				s.posts.Put(tx, id, slices.DeleteFunc(slices.Clone(tags), func(tag int) bool { return tag == slices.Min(tags) }))
			}
			if counts := slices.Compact(slices.Collect(maps.Values(visits))); len(visits) != len(model) || len(model) > 0 && fmt.Sprint(counts) != "[1]" {
				t.Fatalf("a loop that writes visits %v of %d rows", visits, len(model))
			}
		}
	}
}

func TestMultiIndex_Scans_TakeLinearWork(t *testing.T) {
	const posts, tags = 40, 500
	s := newTagged()
	db := quoratetest.NewLocal(t, s.service)
	for id := range posts {
		mustUpdate(t, db, func(tx *quorate.Tx) { s.posts.Put(tx, id, rand.New(rand.NewPCG(uint64(id), 0)).Perm(2 * tags)[:tags]) })
	}
	for name, read := range map[string]func(*quorate.View) int{
		"Range":    func(view *quorate.View) int { return len(maps.Collect(s.byTag.Range(view))) },
		"Backward": func(view *quorate.View) int { return len(maps.Collect(s.byTag.Backward(view))) },
		"pages":    func(view *quorate.View) int { return len(inPages(t, view, s.byTag.Range, 10)) },
		"Count":    func(view *quorate.View) int { return s.byTag.Count(view) },
	} {
		s.work = 0
		var rows int
		err := db.View(t.Context(), func(view *quorate.View) error { rows = read(view); return nil })
		if err != nil || rows != posts || s.work > 4*posts*tags {
			t.Errorf("%s finds %d rows, and computes %d keys for %d entries: %v", name, rows, s.work, posts*tags, err)
		}
	}
}
