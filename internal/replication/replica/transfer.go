package replica

import (
	"sync/atomic"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/syncmap"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/replication/leaderpolicy"
	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/state/statemachine"
)

// This file reports what the calls of the user's service reveal about which node should lead. It only collects reasons.
// The raft group ranks them with its own reasons, and decides whether to transfer leadership (package leaderpolicy).
// So a wrong or missing report can cost an election or delay a transfer, but cannot lose or repeat a write.
//
// There are two reports:
//
//   - Abandoned commands. A command that exceeds its time limit is rolled back and abandoned, but Go cannot stop its
//     goroutine, which may occupy a processor until the process exits. A leader with several such commands should hand
//     over.
//   - Newer operations. During a rolling upgrade of the service, a leader that runs the older release refuses a new
//     operation, and hands over to a node that knows it (successor.go). That node may have the opposite reason: while
//     a migration of a table has not begun, it hands back to the older release, which can still use the table. To keep
//     leadership from moving back and forth, a node tells its group whenever a newer operation is used. That outranks
//     the migration.
//
// Goroutines: only proposer.Await calls checkAbandoned, and calls of Await never overlap. The other methods run
// concurrently, on the goroutines of callers and of requests from other nodes.

// abandonedMax is the number of abandoned commands, still running, at which a leader suggests another leader.
const abandonedMax = 2

// transferReasons tells the group the reasons for and against a leadership transfer that arise from calls.
type transferReasons struct {
	group   *raftgroup.Group
	machine *statemachine.Machine

	// suggestedCount is the number of abandoned commands at the last suggestion, and suggestedTerm is the term of that
	// suggestion. Only checkAbandoned uses them.
	suggestedCount int
	suggestedTerm  uint64

	// newerOperations is the set of the names of this release's operations that some leader did not know. It only
	// grows. anyNewer is true once the set is not empty, and until then saves a lookup for each call.
	newerOperations syncmap.Map
	anyNewer        atomic.Bool
}

// checkAbandoned suggests another leader if too many abandoned commands are still running on this node. It is called
// after each log entry that this node has proposed.
func (t *transferReasons) checkAbandoned() {
	abandoned := t.machine.Abandoned()
	term := t.group.DurableTerm()
	if abandoned < abandonedMax {
		return
	}
	// This node has made the suggestion in an earlier term, and was elected again with those commands. They are no
	// reason a second time: every node may have some, and leadership would circle forever. Within one term the
	// suggestion is repeated after each entry, because it expires in the group.
	if term != t.suggestedTerm && abandoned <= t.suggestedCount {
		return
	}
	t.suggestedCount = abandoned
	t.suggestedTerm = term
	t.group.Suggest(leaderpolicy.ReasonAbandonedCalls, "") // "" means any voter
}

// noteForwarded learns from the leader's replies to forwarded calls which command the leader does not know.
func (t *transferReasons) noteForwarded(service *quorate.Service, calls []quorate.Call, replies []quorate.Reply) {
	for i, reply := range replies {
		if !isUnknownToLeader(reply) {
			continue
		}
		// The leader gives the same error to all later calls, to keep their order, although it may know them.
		if !bridge.OnlyReads(service, &calls[i]) {
			t.noteNewer(&calls[i])
		}
		return
	}
}

// isUnknownToLeader reports whether the leader has refused a call because its release does not know that call, or an earlier one.
func isUnknownToLeader(reply quorate.Reply) bool {
	return quorate.CodeOf(reply.Err) == quorate.CodeUnavailable && core.ReasonOlderLeader.In(reply.Err)
}

// noteNewer records that a leader does not know the operation of a call.
func (t *transferReasons) noteNewer(call *quorate.Call) {
	t.newerOperations.Store(bridge.QualifiedName(call), true)
	t.anyNewer.Store(true)
	t.group.NoteNewerOperation()
}

// noteExecuted tells the group if this node, as the leader, has served an operation that an earlier leader did not
// know. A call that has failed because it waits for a migration does not count: this leader cannot serve it either.
func (t *transferReasons) noteExecuted(calls []quorate.Call, replies []quorate.Reply) {
	if !t.anyNewer.Load() {
		return
	}
	for i, reply := range replies {
		_, isNewer := t.newerOperations.Load(bridge.QualifiedName(&calls[i]))
		if isNewer && !needsOlderRelease(reply) {
			t.group.NoteNewerOperation()
			return
		}
	}
}
