package statemachine_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/state/statemachine"
)

func TestRecording_At(t *testing.T) {
	for index, kept := range map[uint64]bool{1: false, 2: true, 3: true, 4: true, 5: true, 7: false} {
		synctest.Test(t, func(t *testing.T) {
			r := newReplica(t, service, statemachine.DefaultLimits)
			increment := func() { r.apply(t, callOf("INC", "n")) }
			increment()
			increment()
			recording := r.machine.Record()
			defer recording.Close()
			increment()
			increment()
			time.AfterFunc(time.Second, func() {
				increment()
				increment()
			})
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			view, err := recording.At(ctx, index)
			if recording.First != 2 || kept != (err == nil) || kept && view.Meta().Index != index {
				t.Errorf("a recording from %d, at entry %d: %v", recording.First, index, err)
			}
			time.Sleep(2 * time.Second)
		})
	}
}
