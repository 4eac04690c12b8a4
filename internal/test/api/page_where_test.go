package api_test

import (
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/internal/test/seeds"
)

// readyTx returns a transaction on an empty state in which the indexes of a service are ready.
func readyTx(service *quorate.Service) *quorate.Tx {
	return bridge.NewTx(service, inmem.New(service).Data, core.ApplyContext{Revision: 1})
}

func TestPageWhere_FillsEachPageWithTheMatchingRows(t *testing.T) {
	seeds.Check(t, func(t *rapid.T) {
		tx, bound := drawLeague(t), drawTeamBound(t)
		rows := []listing{players.Range, players.Backward, byTeam.Range, byTeam.Backward}[rapid.IntRange(0, 3).Draw(t, "listing")]
		prefix := drawTeamKey(t).Name
		keep := func(key teamKey, team string) bool {
			stored, _ := players.Get(tx, key) // the filter may read
			return stored == team && strings.HasPrefix(team, prefix)
		}
		var got, want []teamKey
		for key, team := range rows(tx, bound) {
			if keep(key, team) {
				want = append(want, key)
			}
		}
		for page := (quorate.Page[teamKey, string]{More: true}); page.More; {
			after, limit := page.Next, rapid.IntRange(1, 4).Draw(t, "limit")
			var err error
			page, err = quorate.PageWhere(tx, rows, keep, after, limit, bound)
			wantRows := min(limit, len(want)-len(got))
			got = append(got, page.Keys...)
			if err != nil || len(page.Keys) != wantRows || page.More != (len(got) < len(want)) {
				t.Fatalf("with the limit %d, after %d of %d rows: %+v, %v", limit, len(got), len(want), page, err)
			}
			if wantRows == 0 && page.Next != after {
				t.Fatalf("the cursor of the last page names a rejected row: %+v", page)
			}
		}
		if !slices.Equal(got, want) {
			t.Fatalf("got %q, want %q", got, want)
		}
	})
}

func TestPageWhere_NoCursorNamesARejectedRow(t *testing.T) {
	for name, c := range map[string]struct{ rows, rowBytes, readMax int }{
		"many rows":  {rows: 25_000, rowBytes: 1, readMax: 10_000},
		"large rows": {rows: 60, rowBytes: 200 << 10, readMax: 20},
	} {
		t.Run(name, func(t *testing.T) {
			notes := quorate.NewTable[int, string]("notes")
			tx := readyTx(quorate.Define("notes", notes))
			for key := range c.rows {
				notes.Put(tx, key, strings.Repeat("x", c.rowBytes))
			}
			want := []int{3, c.rows - 2}
			var got []int
			for page := (quorate.Page[int, string]{More: true}); page.More; {
				after, read := page.Next, 0
				var err error
				page, err = quorate.PageWhere(tx, notes.Range, func(key int, _ string) bool { read++; return slices.Contains(want, key) }, after, 5)
				// The limits end the first page. The second has to read on until its first row.
				if err != nil || after == "" && read > c.readMax || page.More && len(page.Keys) == 0 {
					t.Fatalf("a page has read %d rows, and leads from %q to %q: %v", read, after, page.Next, err)
				}
				got = append(got, page.Keys...)
				last, err := quorate.PageOf(tx, notes.Range, "", 1, quorate.Equal(got[len(got)-1]))
				if err != nil || page.Next != last.Next {
					t.Errorf("the page with the keys %v has the cursor %q, want %q: %v", page.Keys, page.Next, last.Next, err)
				}
			}
			if !slices.Equal(got, want) {
				t.Errorf("got %v, want %v", got, want)
			}
			none, err := quorate.PageWhere(tx, notes.Backward, func(int, string) bool { return false }, "", 5)
			if err != nil || none.Next != "" || none.More {
				t.Errorf("without a match, the page is %+v: %v", none, err)
			}
		})
	}
}
