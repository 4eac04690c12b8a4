package expiry_test

import (
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/examples/expiry"
	"github.com/quorate/quorate/quoratetest"
)

// More rows end together than one run deletes. Each is counted once, and none ends early.
func TestTrigger_EndsEachRowOnce(t *testing.T) {
	rows, ended := quorate.NewTable[int64, time.Time]("rows"), quorate.NewCounters[string]("ended")
	index, trigger := expiry.Trigger(rows, "rows.ends",
		func(end time.Time) time.Time { return end },
		func(tx *quorate.Tx, _ int64, _ time.Time) error {
			ended.Add(tx, "all", 1)
			return nil
		})
	db := quoratetest.NewLocal(t, quorate.Define("test", rows, ended, index, trigger))
	err := db.Update(t.Context(), func(tx *quorate.Tx) error {
		for i := range int64(250) {
			rows.Put(tx, i, tx.Now().Add(90*time.Minute))
		}
		rows.Put(tx, 250, tx.Now().Add(150*time.Minute))
		rows.Put(tx, 251, time.Time{})
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	for hour, want := range []int64{0, 250, 251, 251} {
		db.Advance(time.Hour)
		var got, left int64
		err := db.View(t.Context(), func(view *quorate.View) error {
			got, _ = ended.Get(view, "all")
			for range rows.Keys(view) {
				left++
			}
			return nil
		})
		if got != want || left != 252-want || err != nil {
			t.Errorf("after %d hours: %d rows have ended and %d are left, %v; want %d ended", hour+1, got, left, err, want)
		}
	}
}
