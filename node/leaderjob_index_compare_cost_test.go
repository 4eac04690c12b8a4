package node_test

import (
	"bytes"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
)

// The functions of the indexes sleep, so that their virtual time stands for the CPU time of the comparison.
func TestIndexComparison_Cost(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		const indexes, rows, callTime = 20, 50, time.Millisecond
		var slow atomic.Bool
		var calls atomic.Int64
		// Every node compares, so only the release of one node counts its calls.
		release := func(counts, backfills bool) (*quorate.Service, quorate.Table[int, int]) {
			table := quorate.NewTable[int, int]("numbers")
			var parts []quorate.Part
			for i := range indexes {
				parts = append(parts, quorate.NewIndex(table, fmt.Sprint("index", i), func(key, _ int) (int, bool) {
					if counts && slow.Load() {
						calls.Add(1)
						time.Sleep(callTime)
					}
					return key, true
				}))
			}
			if backfills {
				parts = append(parts, quorate.NewBackfill(table, "nothing", func(*quorate.Tx, int, int) error { return nil }))
			}
			return quorate.Define("app", parts...), table
		}
		older, table := release(false, false)
		newer, newerTable := release(false, true)
		counting, _ := release(true, true)
		c := startCensus(t, older, older, older)
		defer c.close()
		c.must(c.nodes[0].Update(t.Context(), func(tx *quorate.Tx) error {
			for key := range rows {
				table.Put(tx, key, key)
			}
			return nil
		}))
		backup := c.mustBackup(0)
		c.upgrade(0, counting)
		c.upgrade(1, newer)
		lead := func(i int) { c.must(c.nodes[i].MakeLeader(t.Context(), c.nodes[i].Status(t.Context()).ID)) }
		lead(1)
		time.Sleep(time.Second)

		slow.Store(true)
		began := time.Now()
		lead(0)
		time.Sleep(5 * time.Second)
		if worked := time.Duration(calls.Load()) * callTime; worked == 0 || worked > time.Since(began)/8 {
			t.Errorf("a new leader has compared indexes for %v of %v", worked, time.Since(began))
		}
		time.Sleep(time.Minute)
		if got := calls.Swap(0); got != indexes*rows {
			t.Errorf("the comparison has made %d calls, want one for each row and index", got)
		}

		slow.Store(false)
		c.must(c.nodes[2].Update(t.Context(), func(tx *quorate.Tx) error { table.Delete(tx, 0); return nil }))
		slow.Store(true)
		time.Sleep(10 * time.Second)
		if got := calls.Swap(0); got != 0 {
			t.Errorf("the restart of a backfill has led to %d calls", got)
		}

		config, _ := withWarnings()
		if _, err := node.Restore(counting, config, bytes.NewReader(backup)); err != nil || calls.Load() != 0 {
			t.Errorf("a restore has made %d calls, and returns %v", calls.Load(), err)
		}

		lead(1)
		for range 30 {
			c.must(c.nodes[1].Update(t.Context(), func(tx *quorate.Tx) error { newerTable.Put(tx, 1, 1); return nil }))
			time.Sleep(10 * time.Second)
		}
		if passes := calls.Load() / (indexes * (rows - 1)); passes < 2 || passes > 4 {
			t.Errorf("in five minutes, a follower has compared the indexes %d times", passes)
		}

		time.Sleep(10 * time.Minute)
		calls.Store(0)
		time.Sleep(10 * time.Minute)
		if got := calls.Load(); got != 0 {
			t.Errorf("a follower has made %d calls on a state that has not changed", got)
		}
	})
}

func TestIndexComparison_OneProgram_ComparesOnceInATerm(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var calls atomic.Int64 // for the row 0
		table := quorate.NewTable[int, int]("numbers")
		service := quorate.Define("app", quorate.NewIndex(table, "index", func(key, _ int) (int, bool) {
			if key == 0 {
				calls.Add(1)
			}
			return key, true
		}))
		c := startCensus(t, service, service, service)
		defer c.close()
		put := func(key int) {
			c.must(c.nodes[0].Update(t.Context(), func(tx *quorate.Tx) error { table.Put(tx, key, key); return nil }))
		}
		lead := func(i int) { c.must(c.nodes[i].MakeLeader(t.Context(), c.nodes[i].Status(t.Context()).ID)) }
		put(0)
		lead(1)
		time.Sleep(10 * time.Second)
		calls.Store(0)
		lead(0)
		for key := range 12 {
			put(1 + key)
			time.Sleep(10 * time.Second)
		}
		if got := calls.Load(); got != 3 {
			t.Errorf("three nodes have compared the index %d times", got)
		}
	})
}

func TestIndexComparison_InTheBackground_KeepsNoDeletedData(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		const rows, deletedBytes = 1000, 6 * mib
		var slow atomic.Bool
		var begun, ended atomic.Int64
		table := quorate.NewTable[int, int]("numbers")
		service := quorate.Define("app", kv.Service, quorate.NewIndex(table, "index", func(key, _ int) (int, bool) {
			if !slow.Load() {
				return key, true
			}
			time.Sleep(10 * time.Millisecond) // with its pauses, a comparison takes 100 s
			switch key {
			case 0:
				begun.Add(1)
			case rows - 1:
				ended.Add(1)
			}
			return key, true
		}))
		c := &spaceCluster{cluster: newCluster(t, 1)}
		c.disks[0] = newSizedDisk()
		c.startAs(0, service)
		defer c.close()
		c.ready()
		err := c.nodes[0].Update(t.Context(), func(tx *quorate.Tx) error {
			for key := range rows {
				table.Put(tx, key, key)
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		c.grow(0, 2*deletedBytes)
		slow.Store(true)
		c.upgrade(0, service)

		for round := range int64(2) {
			for deadline := time.Now().Add(5 * time.Minute); begun.Load() == round && time.Now().Before(deadline); {
				time.Sleep(time.Second)
			}
			before := c.stateBytes(0)
			for range deletedBytes / bulkBytes {
				c.keys--
				if _, err := quorate.Do(t.Context(), c.nodes[0], kv.Delete{Key: kv.Key(fmt.Sprint("k", c.keys))}); err != nil {
					t.Fatal(err)
				}
			}
			time.Sleep(25 * time.Second)
			if freed := before - c.stateBytes(0); freed < deletedBytes-mib {
				t.Errorf("round %d: only %d bytes were freed", round, freed)
			}
			// Only the first comparison is given up.
			if ended.Load() != round || begun.Load() <= round {
				t.Errorf("round %d: %d comparisons have begun, and %d have ended", round, begun.Load(), ended.Load())
			}
		}
	})
}
