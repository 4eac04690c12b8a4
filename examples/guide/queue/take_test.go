package queue_test

import (
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/examples/guide/queue"
	"github.com/quorate/quorate/quoratetest"
)

// One command on an empty state.
func TestTake_CountsUp(t *testing.T) {
	tx := quoratetest.NewTx(t, queue.Service)
	for want := int64(1); want <= 3; want++ {
		number, err := quorate.DoIn(tx, queue.Take{Queue: "visa"})
		if number != want || err != nil {
			t.Errorf("got ticket %d, %v, want %d", number, err, want)
		}
	}
}
