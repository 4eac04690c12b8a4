package replica

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/internal/raftgroup"
	"github.com/quorate/quorate/internal/statemachine"
	"github.com/quorate/quorate/internal/transport"
)

const (
	// transferInterval is the minimum time between two transfers that a node starts by itself. Two
	// releases that each know an operation which the other lacks must not pass leadership back and
	// forth forever.
	transferInterval = 10 * time.Second
	// stuckMax is the number of abandoned calls still running with which a node should not lead: each
	// of them uses up a processor.
	stuckMax = 2
)

// transfers transfers leadership where another member should lead.
type transfers struct {
	group     *raftgroup.Group
	machine   *statemachine.Machine
	calls     *inflight
	sinceBoot func() time.Duration
	log       *slog.Logger

	// last is when the last transfer started, since boot; 0 if there was none.
	last atomic.Int64
	// stuck is the most abandoned calls that were still running at a transfer.
	stuck atomic.Int64
}

// overloaded returns true if another member should lead because abandoned calls are still running
// here: more than at any transfer before. Where every node has some, leadership must not go round
// forever.
func (t *transfers) overloaded() bool {
	stuck := int64(t.machine.Abandoned())
	return stuck >= stuckMax && stuck > t.stuck.Load()
}

// start transfers leadership to a member, or to any if it is "", unless the last transfer is less
// than transferInterval ago. It returns at once.
func (t *transfers) start(to transport.NodeID) {
	now, last := t.sinceBoot(), t.last.Load()
	if last != 0 && now-time.Duration(last) < transferInterval || !t.last.CompareAndSwap(last, int64(max(now, 1))) || !t.group.IsLeader() {
		return
	}
	t.calls.run(func(ctx context.Context) {
		if t.group.TransferLeadership(ctx, to); !t.group.IsLeader() {
			t.log.Info("leadership transferred", "member", to)
			t.stuck.Store(max(t.stuck.Load(), int64(t.machine.Abandoned())))
		}
	})
}
