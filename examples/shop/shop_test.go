package main

import (
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/examples/internal/doctest"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/quoratetest"
)

func TestListings(t *testing.T) { doctest.CheckListings(t, "../..", "../../docs/build/rules.md") }

func mustDo[R any](t *testing.T, db quorate.DB, command quorate.Command[R]) R {
	t.Helper()
	result, err := quorate.Do(t.Context(), db, command)
	if err != nil {
		t.Fatal(err)
	}
	return result
}

func countOrders(t *testing.T, db quorate.DB) (count int) {
	t.Helper()
	err := db.View(t.Context(), func(view *quorate.View) error {
		for range orders.Keys(view) {
			count++
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return count
}

func TestShop(t *testing.T) {
	db := quoratetest.NewLocal(t, service)
	mustDo(t, db, SignUp{"ann"})
	if _, err := quorate.Do(t.Context(), db, SignUp{"ann"}); quorate.CodeOf(err) != quorate.CodeConflict {
		t.Errorf("a second sign-up: %v", err)
	}
	mustDo(t, db, Supply{"tea", 2})
	mustDo(t, db, Reserve{"tea", 2})
	if _, err := quorate.Do(t.Context(), db, Reserve{"tea", 1}); quorate.CodeOf(err) != "sold_out" {
		t.Errorf("without stock: %v", err)
	}

	db.Advance(10 * time.Minute) // runs the rows that become due
	mustDo(t, db, Checkout{"ann", []int64{mustDo(t, db, Reserve{"tea", 2})}})
	sent, err := mail.Take(t.Context(), db)
	if err != nil || len(sent) != 1 || sent[0].Body.To != "ann" {
		t.Errorf("got %v, %v, want one mail to ann", sent, err)
	}

	err = db.View(t.Context(), func(view *quorate.View) error {
		if total := revenue.Get(view, "tea"); total != (quorate.Total{Count: 1, Sum: 2 * centsEach}) {
			t.Errorf("the revenue is %+v", total)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}

	db.Advance(90*24*time.Hour - 1)
	before := countOrders(t, db)
	if db.Advance(1); before != 1 || countOrders(t, db) != 0 {
		t.Errorf("%d orders just before the end of the retention, and %d at its end", before, countOrders(t, db))
	}
}

func TestErase(t *testing.T) {
	db := quoratetest.NewLocal(t, service)
	for thousand := range testkit.Size[int64](2, 50) {
		err := db.Update(t.Context(), func(tx *quorate.Tx) error {
			for id := 1000 * thousand; id < 1000*(thousand+1); id++ {
				orders.Put(tx, OrderKey{"ann", id}, Order{Placed: tx.Now()})
			}
			orders.Put(tx, OrderKey{"bob", 0}, Order{Placed: tx.Now()})
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	mustDo(t, db, Erase{"ann"})
	if left := countOrders(t, db); left != 1 {
		t.Errorf("%d orders are left, want that of bob", left)
	}
	mustDo(t, db, SignUp{"ann"})
}
