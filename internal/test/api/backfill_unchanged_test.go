package api_test

import (
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/seeds"
	"github.com/quorate/quorate/quoratetest"
)

// A backfill writes each row of a second table in random ways. Its feed has exactly the rows that end differently.
func TestBackfill_WriteThatChangesNothing_ReachesNoFeed(t *testing.T) {
	type row struct {
		value  int
		expiry time.Time
	}
	for seed := range seeds.From(t, 3) {
		synctest.Test(t, func(t *testing.T) {
			const count = 300
			r := rand.New(rand.NewPCG(seed, 0))
			source, target := quorate.NewTable[int, int]("source"), quorate.NewTable[int, int]("target")
			byValue := quorate.NewIndex(target, "value", func(_, value int) (int, bool) { return value, true })
			expiries := []time.Time{{}, time.Now().Add(time.Hour), time.Now().Add(2 * time.Hour)}
			writeAny := func(tx *quorate.Tx, key int) {
				switch r.IntN(4) {
				case 0:
					target.Delete(tx, key)
				case 1:
					target.Replace(tx, key, r.IntN(2))
				case 2:
					target.PutWithExpiry(tx, key, r.IntN(2), expiries[r.IntN(len(expiries))])
				default:
					_ = tx.Savepoint(func() error { target.PutWithExpiry(tx, key, 7, time.Time{}); return errors.ErrUnsupported })
				}
			}
			fill := quorate.NewBackfill(source, "fill", func(tx *quorate.Tx, key, value int) error {
				source.Put(tx, key, value)
				for range r.IntN(5) {
					writeAny(tx, 2*key+r.IntN(2))
				}
				return nil
			})
			c := quoratetest.NewCluster(t, quorate.Define("app", source, byValue), 1)
			mustUpdate(t, c, func(tx *quorate.Tx) {
				for key := range count {
					source.Put(tx, key, key)
					writeAny(tx, 2*key)
					writeAny(tx, 2*key+1)
				}
			})
			read := func() (rows map[int]row, revision uint64) {
				rows = make(map[int]row)
				err := c.Leader().View(t.Context(), func(view *quorate.View) error {
					for key, value := range target.Range(view) {
						rows[key] = row{value, target.Expiry(view, key).Round(time.Minute)}
					}
					if !maps.Equal(maps.Collect(byValue.Range(view)), maps.Collect(target.Range(view))) {
						t.Error("the index differs from its table")
					}
					revision = view.Revision()
					return nil
				})
				if err != nil {
					t.Fatal(err)
				}
				return rows, revision
			}
			before, revision := read()
			upgradeAll(c, quorate.Define("app", source, byValue, fill))
			c.WaitMigrated()
			after, _ := read()

			var want []int
			for key := range 2 * count {
				old, had := before[key]
				if now, has := after[key]; had != has || old.value != now.value || !old.expiry.Equal(now.expiry) {
					want = append(want, key)
				}
			}
			changed := func(table quorate.Table[int, int]) (keys []int) {
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				for changes := range table.Watch(ctx, c.Leader(), revision) {
					for _, change := range changes.Rows {
						keys = append(keys, change.Key)
					}
				}
				return slices.Sorted(slices.Values(keys))
			}
			if got, repeated := changed(target), changed(source); !slices.Equal(got, want) || len(want) == 0 || len(repeated) > 0 {
				t.Errorf("the feeds have %v and %v, want %v and nothing", got, repeated, want)
			}
			time.Sleep(3 * time.Hour)
			if left, _ := read(); slices.ContainsFunc(slices.Collect(maps.Values(left)), func(r row) bool { return !r.expiry.IsZero() }) {
				t.Errorf("rows have not expired: %v", left)
			}
		})
	}
}
