package feed_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
)

// pageRows is about how many rows of fillPages a page has.
const pageRows = 16

// fillPages writes rows for so many pages of a listing.
func fillPages(n *node, pages int) { fill(n, pages*pageRows, strings.Repeat("x", 16<<10)) }

// dropLog makes a write whose entry the log never has, so the feed cannot cache it either.
func (n *node) dropLog() {
	synctest.Wait() // the feed may be reading the log
	n.mu.Lock()
	n.first = uint64(len(n.entries)) + 2
	n.mu.Unlock()
	n.write(func(tx *quorate.Tx) { other.Put(tx, "key", fmt.Sprint(len(n.entries))) })
	n.write(put("last", fmt.Sprint(len(n.entries))))
}

// mirror keeps a copy of the table until a watch has reached the changes after its listing, or yields an error. It calls handle
// with each page of a listing, and returns the number of listings.
func mirror(t *testing.T, n *node, handle func(c changes, listings int)) (listings int, err error) {
	t.Helper()
	rows, listing := make(map[string]string), false
	for c, err := range table.Watch(t.Context(), n, 0) {
		if err != nil {
			return listings, err
		}
		if c.Reset {
			listings++
		}
		if listings > 10 {
			t.Fatal("the listing restarts forever, without an error")
		}
		apply(rows, c)
		if listing || c.Reset {
			listing = c.Revision == 0
			handle(c, listings)
		} else if maps.Equal(rows, n.rows()) {
			break
		}
	}
	return listings, nil
}

func TestWatch_SlowListing_EndsOrNamesTheLimit(t *testing.T) {
	sleep := func(each time.Duration) func(*node, changes, int) {
		return func(*node, changes, int) { time.Sleep(each) }
	}
	// first calls f at the first page of each of the first listings.
	first := func(most int, f func(*node)) func(*node, changes, int) {
		return func(n *node, c changes, listings int) {
			if c.Reset && listings <= most {
				f(n)
			}
		}
	}
	pause := func(*node) { time.Sleep(11 * time.Minute) }
	outlastLog := func(n *node) { time.Sleep(time.Minute); n.dropLog() }
	for name, tt := range map[string]struct {
		pages    int
		handle   func(n *node, c changes, listings int)
		listings int
		code     quorate.Code
		limit    string
	}{
		"minutes for each page":   {pages: 4, handle: sleep(3 * time.Minute), listings: 1},
		"an hour for a small one": {pages: 1, handle: sleep(time.Hour), listings: 1},
		"too slow in all":         {15, sleep(50 * time.Second), 1, quorate.CodeTooSlow, "limit of 10m0s"},
		"one long pause":          {pages: 3, handle: first(1, pause), listings: 2},
		"a long pause each time":  {3, first(99, pause), 2, quorate.CodeTooSlow, "limit of 10m0s"},
		"outlasts the log once":   {pages: 3, handle: first(1, outlastLog), listings: 2},
		"always outlasts the log": {3, first(99, outlastLog), 2, quorate.CodeTooSlow, "--log-retention"},
		"one page outlasts it":    {1, first(99, outlastLog), 2, quorate.CodeTooSlow, "--log-retention"},
		"the log is lost twice":   {pages: 1, handle: first(2, (*node).dropLog), listings: 3},
		"the log is always gone":  {1, first(99, (*node).dropLog), 4, quorate.CodeTooSlow, "Config.LogBytesMax"},
		"a rolling restart":       {pages: 3, handle: first(3, func(n *node) { time.Sleep(2 * time.Minute); n.restart() }), listings: 4},
		"the node is always lost": {3, first(99, (*node).restart), 4, quorate.CodeUnavailable, "4 times in a row"},
		"a queue that gets shorter": {pages: 8, listings: 4, handle: func(n *node, c changes, _ int) {
			time.Sleep(6 * time.Minute)
			n.write(func(tx *quorate.Tx) {
				for _, row := range c.Rows {
					table.Delete(tx, row.Key)
				}
			})
		}},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, n *node) {
				fillPages(n, tt.pages)
				listings, err := mirror(t, n, func(c changes, listings int) { tt.handle(n, c, listings) })
				if listings != tt.listings || quorate.CodeOf(err) != tt.code || !strings.Contains(fmt.Sprint(err), tt.limit) {
					t.Errorf("got %v after %d listings, want code %q with %q after %d", err, listings, tt.code, tt.limit, tt.listings)
				}
			})
		})
	}
}

func TestWatch_SlowListing_ContinuesAfterTheError(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node) {
		fillPages(n, 6)
		rows, failed, began := make(map[string]string), 0, time.Now()
		for c, err := range table.Watch(t.Context(), n, 0) {
			apply(rows, c)
			if err != nil {
				failed++
				clear(rows)
			}
			if failed == 0 {
				time.Sleep(3 * time.Minute)
			}
			if c.Revision != 0 || time.Since(began) > time.Hour {
				break
			}
		}
		if failed != 1 || !maps.Equal(rows, n.rows()) {
			t.Errorf("after %d errors the watcher has %d of %d rows", failed, len(rows), len(n.rows()))
		}
	})
}

// Whatever its speed, and whatever other listings share or replace its snapshot, a watcher reads one listing that takes less than
// nine minutes, and does not begin a third without an error.
func TestWatch_AnySpeed(t *testing.T) {
	for range 10 {
		seed := rand.Uint64()
		random := rand.New(rand.NewPCG(seed, 0))
		inBubble(t, func(t *testing.T, n *node) {
			pages, each := 2+random.IntN(5), time.Duration(random.Int64N(int64(5*time.Minute)))
			fillPages(n, pages)
			listings, err := mirror(t, n, func(changes, int) {
				before := time.Duration(random.Int64N(int64(each) + 1))
				time.Sleep(before)
				if random.IntN(3) == 0 {
					n.write(put("00000", fmt.Sprint(before)+strings.Repeat("x", 16<<10)))
				}
				for c := range table.Watch(t.Context(), n, 0) {
					if c.Revision != 0 {
						break
					}
				}
				time.Sleep(each - before)
			})
			fits := time.Duration(pages)*each < 9*time.Minute
			if fits && (err != nil || listings > 1) || listings > 2 || err != nil && quorate.CodeOf(err) != quorate.CodeTooSlow {
				t.Errorf("seed %d: %d pages of %v each: %v after %d listings", seed, pages, each, err, listings)
			}
		})
	}
}
