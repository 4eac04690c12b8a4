package replica

import (
	"strings"
	"sync"
	"sync/atomic"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/replication/leaderpolicy"
	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/state/statemachine"
)

// abandonedMax is the number of abandoned calls still running with which a node should not lead: each of them uses up a
// processor.
const abandonedMax = 2

// olderLeaderText begins the error of a leader that does not know an operation, in every release since v0.2.0.
const olderLeaderText = "the leader runs an older release of the service"

// transferReasons tells the group what the calls of the service say about who should lead. The group decides.
type transferReasons struct {
	group   *raftgroup.Group
	machine *statemachine.Machine

	// suggestedCount is the number of abandoned calls at the last suggestion, which was made in suggestedTerm. Only the goroutine that
	// awaits entries uses them.
	suggestedCount int
	suggestedTerm  uint64

	// newerOperations has the names of the operations of this release that a leader did not know. anyNewer is true if there is one.
	newerOperations sync.Map
	anyNewer        atomic.Bool
}

// checkAbandoned suggests another leader if abandoned calls are still running here. Those with which this node was
// elected again are no reason: every node may have some.
func (t *transferReasons) checkAbandoned() {
	abandoned, term := t.machine.Abandoned(), t.group.DurableTerm()
	if abandoned >= abandonedMax && (abandoned > t.suggestedCount || term == t.suggestedTerm) {
		t.suggestedCount, t.suggestedTerm = abandoned, term
		t.group.Suggest(leaderpolicy.ReasonAbandonedCalls, "")
	}
}

// noteForwarded learns from the replies of a leader which operations it does not know. It refuses all calls from the
// first such call on.
func (t *transferReasons) noteForwarded(calls []quorate.Call, replies []quorate.Reply) {
	for i, reply := range replies {
		if reply.Err != nil && quorate.CodeOf(reply.Err) == quorate.CodeUnavailable && strings.Contains(reply.Err.Error(), olderLeaderText) {
			t.noteNewer(&calls[i])
			return
		}
	}
}

// noteNewer records that a leader does not know the operation of a call.
func (t *transferReasons) noteNewer(call *quorate.Call) {
	t.newerOperations.Store(bridge.QualifiedName(call), true)
	t.anyNewer.Store(true)
	t.group.NoteNewerOperation()
}

// noteExecuted tells the group if this leader has served an operation that an earlier leader did not know.
func (t *transferReasons) noteExecuted(calls []quorate.Call, replies []quorate.Reply) {
	if !t.anyNewer.Load() {
		return
	}
	for i, reply := range replies {
		if _, newer := t.newerOperations.Load(bridge.QualifiedName(&calls[i])); newer && !needsOlderRelease(reply) {
			t.group.NoteNewerOperation()
			return
		}
	}
}
