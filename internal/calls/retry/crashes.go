package retry

import (
	"errors"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
)

// No guard survives a stack overflow or os.Exit, and retries would carry such a call to every member. The first crash looks like
// any other, so the call is retried. It is not retried while two of its nodes are down.
const (
	crashesMax = 2
	// restartsMax is the limit for nodes that have returned meanwhile. A rolling restart can hit the same call twice.
	restartsMax = 4
	// crashWindow is for how long after it was sent a call is suspected. A stack takes seconds to overflow.
	crashWindow = 30 * time.Second
	// waiterWindow is how soon a node must be lost after it got a call that waits. That allows for an election and the first
	// run. Afterwards the call is asleep.
	waiterWindow = 3 * time.Second
	// ProbeTimeout bounds Unanswered.Probe.
	ProbeTimeout = 500 * time.Millisecond
)

// Unanswered is the cause in the error of calls that a node has received and not answered.
type Unanswered struct {
	Node string
	Sent time.Time
	// Broken is true if the other side has closed the connection, and false if the sender has stopped waiting.
	Broken bool
	// Probe reports whether the process of the node is gone, or answers. Silence is evidence of neither.
	Probe func() (down, answers bool)
}

// Error names the node.
func (u *Unanswered) Error() string { return u.Node + " did not answer" }

// IsUnreachable reports whether the error of a probe is about the network, and says nothing about the node.
func IsUnreachable(err error) bool {
	return errors.Is(err, syscall.ENETUNREACH) || errors.Is(err, syscall.EHOSTUNREACH)
}

// Crashes follows the nodes that stop while they have the same calls. The zero value is ready.
type Crashes struct {
	// suspects has the last loss on each node.
	suspects []*Unanswered
	// crashes has the losses after which the node was found down.
	crashes []*Unanswered
}

// Note takes the replies of an attempt at the first calls, before Attempts.Record does. If crashesMax nodes have stopped, it
// makes the errors of the calls with user code final. It may probe nodes. The service may be nil.
func (c *Crashes) Note(s *quorate.Service, calls []quorate.Call, replies []quorate.Reply) {
	if len(replies) == 0 {
		return
	}
	last := replies[len(replies)-1]
	if Decided(last) {
		*c = Crashes{}
		return
	}
	lost, ok := errors.AsType[*Unanswered](last.Err)
	runsUserCode := func(call quorate.Call) bool { return bridge.RunsUserCode(s, &call) }
	if !ok || !slices.ContainsFunc(calls[:len(replies)], runsUserCode) {
		return
	}
	c.add(lost, bridge.Waits(calls))
	down := c.down()
	for i := range replies {
		if len(down) >= crashesMax && runsUserCode(calls[i]) {
			err := quorate.Errorf(quorate.CodePanicked, "nodes have stopped %d times while they had this call of %.64s, so it is not sent again: "+
				"look for a stack overflow or an exit in the output of %s", len(down), calls[i].Name, distinct(down))
			err.OutcomeUnknown = OutcomeUnknown(replies[i].Err)
			replies[i].Err = err
		}
	}
}

func distinct(nodes []string) string {
	return strings.Join(slices.Compact(slices.Sorted(slices.Values(nodes))), " and ")
}

// add adds a suspect. A call that waits is on a node during most of its crashes, so late losses and restarted nodes do not
// count for it.
func (c *Crashes) add(lost *Unanswered, waits bool) {
	if waits && time.Since(lost.Sent) > waiterWindow {
		*c = Crashes{}
		return
	}
	isOld := func(u *Unanswered) bool { return time.Since(u.Sent) > crashWindow }
	c.suspects = slices.DeleteFunc(c.suspects, func(u *Unanswered) bool { return u.Node == lost.Node })
	c.suspects = slices.DeleteFunc(append(c.suspects, lost), isOld)
	if lost.Broken && !waits && c.isDown(lost) {
		c.crashes = slices.DeleteFunc(append(c.crashes, lost), isOld)
	}
}

// down returns the node of each loss that counts against the calls, if there can be enough of them.
func (c *Crashes) down() (nodes []string) {
	if len(c.crashes) >= restartsMax {
		for _, crash := range c.crashes {
			nodes = append(nodes, crash.Node)
		}
		return nodes
	}
	for i, s := range slices.Backward(c.suspects) {
		if len(nodes)+i+1 >= crashesMax && c.isDown(s) {
			nodes = append(nodes, s.Node)
		}
	}
	return nodes
}

// isDown probes a node. After a crash, the node is down until it answers.
func (c *Crashes) isDown(u *Unanswered) bool {
	down, answers := u.Probe()
	return down || !answers && slices.Contains(c.crashes, u)
}
