package node_test

import (
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate"
)

// The function of the totals sleeps, so that its virtual time stands for the CPU time of the fill. The rows are several portions of a
// scan that reads ahead.
func TestTotals_Fill_WithoutCallers_TakesLongStepsUntilOneWaits(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		const rows, groups, rowTime = 40_000, 10, 100 * time.Microsecond
		table := quorate.NewTable[int, int]("numbers")
		totals := quorate.NewTotals(table, "sums", func(key, row int) (int, int64, bool) {
			time.Sleep(rowTime)
			return key % groups, int64(row), true
		})
		c := startWithNumbers(t, rows, 2)
		defer c.close()
		c.upgrade(0, quorate.Define("app", totals))
		n := c.nodes[0]

		// Each write comes at another point of a step.
		for round := range 3 {
			first := n.Status(t.Context()).Revision
			time.Sleep(time.Second + time.Duration(round)*80*time.Millisecond)
			if steps := n.Status(t.Context()).Revision - first; steps == 0 || steps > 10 {
				t.Errorf("round %d: %d steps in about a second", round, steps)
			}
			began := time.Now()
			c.must(n.Update(t.Context(), func(tx *quorate.Tx) error { table.Put(tx, -1-round, 0); return nil }))
			if took := time.Since(began); took > 50*time.Millisecond {
				t.Errorf("round %d: a write has waited for %v", round, took)
			}
		}

		time.Sleep(5 * time.Second)
		if strings.Contains(c.log.String(), "slow call") {
			t.Error("a step was logged as slow")
		}
		c.must(n.View(t.Context(), func(view *quorate.View) error {
			for group := range groups {
				if got := totals.Get(view, group).Sum; got != 2*rows/groups {
					t.Errorf("group %d has the sum %d", group, got)
				}
			}
			return nil
		}))
	})
}

// The slow row fits the time limit of a command, but not beside the rows of a long step.
func TestTotals_Fill_WithoutCallers_PassesASlowRow(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		const rows, slowRow = 400, 270
		totals := quorate.NewTotals(quorate.NewTable[int, int]("numbers"), "sums", func(key, _ int) (bool, int64, bool) {
			if time.Sleep(time.Millisecond); key == slowRow {
				time.Sleep(900 * time.Millisecond)
			}
			return true, 1, true
		})
		c := startWithNumbers(t, rows, 0)
		defer c.close()
		c.upgrade(0, quorate.Define("app", totals))
		time.Sleep(20 * time.Second)
		if log := c.log.String(); !strings.Contains(log, "index is ready") {
			t.Errorf("the fill has not ended:\n%s", log)
		}
	})
}

// startWithNumbers starts a node whose table "numbers" has the keys below a count, all with one value, and no index.
func startWithNumbers(t *testing.T, count, value int) censusCluster {
	numbers := quorate.NewTable[int, int]("numbers")
	c := startCensus(t, quorate.Define("app", numbers))
	c.must(c.nodes[0].Update(t.Context(), func(tx *quorate.Tx) error {
		for key := range count {
			numbers.Put(tx, key, value)
		}
		return nil
	}))
	return c
}
