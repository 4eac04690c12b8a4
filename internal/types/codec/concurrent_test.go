package codec_test

import (
	"fmt"
	"reflect"
	"sync"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/internal/test/sample"
)

// Many goroutines may read a table at the same time. This test is not in the root package, whose
// tests are too costly to compile again for the race detector.
func TestTable_Get_Concurrent(t *testing.T) {
	table := quorate.NewTable[sample.KeyPlace, sample.FullRow]("rows")
	state := inmem.State{}
	for i := range 10 {
		table.Put(sample.OnState(state), sample.KeyPlace{Shelf: fmt.Sprint(i), Row: uint32(i)}, sample.FullRow{Text: fmt.Sprint(i), Lists: [][]int32{{int32(i)}}})
	}
	var all sync.WaitGroup
	for range 8 {
		all.Go(func() {
			view := bridge.NewView(nil, state, core.ApplyContext{})
			for range 20 {
				for key, row := range table.Range(view) {
					again, _ := table.Get(view, key)
					if row.Text != key.Shelf || row.Lists[0][0] != int32(key.Row) || !reflect.DeepEqual(again, row) {
						t.Errorf("%v: %v and %v", key, row, again)
					}
				}
			}
		})
	}
	all.Wait()
}
