package api_test

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/seeds"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/quoratetest"
)

type billLine struct {
	Item  string
	Cents int64
}

// billing has the revenue of each item.
type billing struct {
	bills   quorate.Table[int, []billLine]
	revenue quorate.Totals[string]
}

func newBilling(table string) billing {
	bills := quorate.NewTable[int, []billLine](table)
	return billing{bills, quorate.NewMultiTotals(bills, table+".revenue", func(_ int, lines []billLine, add func(string, int64)) {
		for _, line := range lines {
			add(line.Item, line.Cents)
		}
	})}
}

func drawBill(r *rand.Rand) (lines []billLine) {
	for range r.IntN(6) {
		lines = append(lines, billLine{[]string{"", "a", "a\x00", "ab", "\xff"}[r.IntN(5)], r.Int64N(5) - 2})
	}
	return lines
}

// differs compares the totals with the rows, as a range, as pages and by their groups.
func (b billing) differs(from quorate.Reader) error {
	want := make(map[string]quorate.Total)
	for _, lines := range b.bills.Range(from) {
		counted := make(map[string]bool)
		for _, line := range lines {
			total := want[line.Item]
			if total.Sum += line.Cents; !counted[line.Item] {
				total.Count++
			}
			want[line.Item], counted[line.Item] = total, true
		}
	}
	got := maps.Collect(b.revenue.Range(from))
	if !maps.Equal(got, want) || b.revenue.Get(from, "a") != want["a"] || len(allPages(from, b.revenue.Backward, 2)) != len(want) {
		return fmt.Errorf("got %v, want %v", got, want)
	}
	return nil
}

func TestMultiTotals_EqualTheRows(t *testing.T) {
	for seed := range seeds.From(t, testkit.Size[uint64](3, 50)) {
		r, b := rand.New(rand.NewPCG(seed, 0)), newBilling("bills")
		local := quoratetest.NewLocal(t, quorate.Define("billing", b.revenue))
		for range 200 {
			err := []quorate.DB{local, local.Follower()}[r.IntN(2)].Update(t.Context(), func(tx *quorate.Tx) error {
				b.bills.Put(tx, r.IntN(8), drawBill(r))
				b.bills.Delete(tx, r.IntN(24))
				return b.differs(tx)
			})
			if err == nil {
				err = local.View(t.Context(), func(view *quorate.View) error { return b.differs(view) })
			}
			if err == nil {
				err = withoutMarks(t, local, func(tx *quorate.Tx) error { return b.differs(tx) })
			}
			if err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
		}
	}
}

// The totals are filled from stored rows, compared with them, and follow a Rename.
func TestMultiTotals_Releases(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, plain := rand.New(rand.NewPCG(1, 0)), quorate.NewTable[int, []billLine]("bills")
		c := quoratetest.NewCluster(t, quorate.Define("billing", plain), 3)
		mustUpdate(t, c, func(tx *quorate.Tx) {
			for id := range 3000 {
				plain.Put(tx, id, drawBill(r))
			}
		})
		for _, table := range []string{"bills", "bills", "renamed"} {
			b := newBilling(table)
			parts := []quorate.Part{b.revenue}
			if table == "renamed" {
				parts = append(parts, quorate.Rename(plain, b.bills))
			}
			upgradeAll(c, quorate.Define("billing", parts...))
			c.WaitMigrated()
			mustUpdate(t, c, func(tx *quorate.Tx) { b.bills.Put(tx, 1, drawBill(r)) })
			revision := c.Leader().Node().Status(t.Context()).Revision
			time.Sleep(10 * time.Second)
			err := c.View(t.Context(), func(view *quorate.View) error {
				if !b.revenue.Ready(view) || view.Revision() != revision {
					return fmt.Errorf("the totals are filled again, from revision %d to %d", revision, view.Revision())
				}
				return b.differs(view)
			})
			if err != nil {
				t.Fatal(err)
			}
		}
	})
}

func TestMultiTotals_Limits(t *testing.T) {
	b := newBilling("bills")
	db := quoratetest.NewLocal(t, quorate.Define("billing", b.revenue))
	wantUndefined(t, "a function is nil", quorate.NewMultiTotals[int](quorate.NewTable[int, int]("numbers"), "t", nil))
	many := func(lines, items int) (bill []billLine) {
		for i := range lines {
			bill = append(bill, billLine{fmt.Sprint(i % items), 1})
		}
		return bill
	}
	mustUpdate(t, db, func(tx *quorate.Tx) {
		b.bills.Put(tx, 1, many(5000, 1000))
		b.bills.Put(tx, 2, []billLine{{"x", math.MaxInt64}, {"x", 1}, {"x", -2}})
		if err := b.differs(tx); err != nil {
			t.Error(err)
		}
	})
	mustRefuse(t, db, quorate.CodeTooLarge, "1000 different groups", func(tx *quorate.Tx) { b.bills.Put(tx, 1, many(1001, 1001)) })
	mustRefuse(t, db, quorate.CodeOverflow, "64 bits together", func(tx *quorate.Tx) { b.bills.Put(tx, 1, []billLine{{"x", math.MaxInt64}, {"x", 1}}) })
	mustRefuse(t, db, quorate.CodeInvalid, "cannot expire", func(tx *quorate.Tx) { b.bills.PutWithExpiry(tx, 3, many(1, 1), tx.Now().Add(time.Hour)) })
}
