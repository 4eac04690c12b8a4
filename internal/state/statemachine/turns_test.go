package statemachine_test

import (
	"runtime"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/share"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/state/statemachine"
)

// A pipeline of short queries takes a turn, and one of them alone does not.
func TestMachine_Read_PipelineTakesTurn(t *testing.T) {
	for _, count := range []int{1, 100} {
		synctest.Test(t, func(t *testing.T) {
			m, turns := newReplica(t, service, statemachine.DefaultLimits).machine, share.NewTurns()
			others := make([]share.Work, max(1, runtime.GOMAXPROCS(0)-1))
			for i := range others {
				others[i] = turns.Work()
				others[i].Add(1 << 20)
			}
			call := callOf("GET", "a")
			bridge.Raw(&call).Turns = turns
			var ended atomic.Bool
			go func() {
				m.Read(slices.Repeat([]quorate.Call{call}, count), 0)
				ended.Store(true)
			}()
			synctest.Wait()
			if ended.Load() != (count == 1) {
				t.Errorf("%d queries need a turn: %v", count, !ended.Load())
			}
			for i := range others {
				others[i].Pause()
			}
			time.Sleep(time.Second)
		})
	}
}
