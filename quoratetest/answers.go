package quoratetest

import (
	"fmt"
	"sort"
	"sync"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/retry"
)

// answerChecker compares the answers of a cluster with each other. Each names a revision of the
// state: the one that a command made, or that a query read. So they can be compared without knowing
// the service.
type answerChecker struct {
	// mu guards the fields below.
	mu sync.Mutex
	// commands holds the answered commands by revision. Each revision belongs to one.
	commands map[uint64]command
	// rises holds each answer that was newer than all before it, in order.
	rises []rise
}

// command is a command that was answered.
type command struct {
	id   quorate.CallID
	text string // as messages show it
}

// rise is an answer that was newer than all before it.
type rise struct {
	at       time.Time
	revision uint64
}

func newAnswerChecker() *answerChecker { return &answerChecker{commands: make(map[uint64]command)} }

// callStart is when a call began, and the newest revision answered before.
type callStart struct {
	at    time.Time
	floor uint64
}

// begin returns the start of a call.
func (l *answerChecker) begin() callStart {
	l.mu.Lock()
	defer l.mu.Unlock()
	return callStart{time.Now(), l.newestLocked()}
}

// newestLocked is newest while mu is held.
func (l *answerChecker) newestLocked() uint64 {
	if len(l.rises) == 0 {
		return 0
	}
	return l.rises[len(l.rises)-1].revision
}

// newest returns the highest revision in any answer.
func (l *answerChecker) newest() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.newestLocked()
}

// check records the answer to a call. It returns an error if the answer contradicts earlier ones.
func (l *answerChecker) check(call quorate.Call, writes bool, reply quorate.Reply, when callStart, stale bool) error {
	if !isResult(reply) {
		return nil
	}
	text := describe(call)
	if stale {
		return l.checkStale(text, call.StaleMax, reply, when)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if reply.Revision > l.newestLocked() {
		l.rises = append(l.rises, rise{time.Now(), reply.Revision})
	}
	if writes {
		other, taken := l.commands[reply.Revision]
		if taken && (call.ID == "" || call.ID != other.id) {
			return fmt.Errorf("revision %d is the answer to both %s and %s", reply.Revision, other.text, text)
		}
		l.commands[reply.Revision] = command{call.ID, text}
	}
	// A call with an id may get the answer of an earlier attempt.
	if call.ID == "" && (reply.Revision < when.floor || writes && reply.Revision == when.floor) {
		return fmt.Errorf("%s was answered at revision %d, although revision %d was answered before the call", text, reply.Revision, when.floor)
	}
	return nil
}

// checkStale checks the age of an answer. The state may have been read at any moment of the call,
// so the age counts from its start.
func (l *answerChecker) checkStale(text string, tolerated time.Duration, reply quorate.Reply, when callStart) error {
	if reply.Age > tolerated {
		return fmt.Errorf("%s allows an age of %v, and its answer is %v old", text, tolerated, reply.Age)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	until := when.at.Add(-reply.Age)
	n := sort.Search(len(l.rises), func(i int) bool { return !l.rises[i].at.Before(until) })
	if n > 0 && reply.Revision < l.rises[n-1].revision {
		return fmt.Errorf("%s was answered at revision %d with an age of %v, although revision %d was answered before that",
			text, reply.Revision, reply.Age, l.rises[n-1].revision)
	}
	return nil
}

// answeredCommands returns the answered commands by revision.
func (l *answerChecker) answeredCommands() map[uint64]command {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.commands
}

// isResult reports whether a reply is the result of an operation, rather than the refusal of a
// node.
func isResult(reply quorate.Reply) bool {
	switch quorate.CodeOf(reply.Err) {
	case quorate.CodeIDReused, quorate.CodeOverloaded, quorate.CodeTooLarge:
		return false
	}
	return reply.Revision > 0 && !retry.OutcomeUnknown(reply.Err)
}

// describe returns the name of a call and the beginning of each argument.
func describe(call quorate.Call) string {
	return fmt.Sprintf("%s %.40q", call.Name, bridge.Raw(&call).Args)
}
