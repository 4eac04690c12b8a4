package admission

import (
	"sync/atomic"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/base/logtime"
)

// Config configures a Gate.
type Config struct {
	// ReplyWindow is how long a reply is cached.
	ReplyWindow time.Duration
	// RepliesMax bounds each field of Cached for clients. The sessions of nodes may have twice as much.
	RepliesMax uint64
	// Measure measures the rows of users with the rule bytes=.
	Measure Measure
	// CallTimeout is the time limit of one call.
	CallTimeout time.Duration
}

// Gate holds what a node counts while it executes calls as the leader. Only one Entry may be in use at a time.
// SetHeadroom, Written and RepliesShare may be called concurrently with it.
type Gate struct {
	repliesMax uint64
	// chosenReplies counts the replies under ids that callers chose, and sessionReplies the replies in sessions.
	chosenReplies, sessionReplies replyShares
	time                          timeShares
	quotas                        quotas
	// headroom is how much the state may grow. It is never nil.
	headroom atomic.Pointer[Headroom]
	// written is the sum of the arguments of Entry.End.
	written atomic.Int64
	// While a disk is full, lastSpace counts what ordinary calls write, upkeepSpace what upkeep writes that adds rows, and
	// upkeepCalls the other upkeep.
	lastSpace, upkeepSpace lastSpace
	upkeepCalls            buckets
	// roomExpected is the log time until which a full disk may get room from what was deleted.
	roomExpected logtime.Time
	// limited is set if slow calls of the current entry may have to be refused.
	limited bool
	// beyond is the last call of the current entry if its reply was admitted beyond the share of its caller, or nil.
	beyond *quorate.Call
	// upkeepReply is the same for a reply that was admitted from the allowance of upkeep.
	upkeepReply *quorate.Call
}

// NewGate returns a gate that has counted nothing, and knows no limit of the disk.
func NewGate(c Config) *Gate {
	g := &Gate{
		repliesMax:  c.RepliesMax,
		time:        timeShares{blocked: usage{window: timeWindow}, slowOperations: usage{window: slowOperationWindow(c.CallTimeout)}, pauses: make(map[string]logtime.Time)},
		quotas:      quotas{measure: c.Measure, overdrafts: usage{window: upkeepWindow}},
		lastSpace:   lastSpace{asked: usage{window: lastSpaceWindow}, granted: usage{window: lastSpaceWindow}},
		upkeepSpace: lastSpace{asked: usage{window: upkeepWindow}, granted: usage{window: upkeepWindow}},
	}
	g.chosenReplies.setWindow(c.ReplyWindow)
	g.sessionReplies.setWindow(c.ReplyWindow)
	g.headroom.Store(&unlimited)
	return g
}

// Wait waits until the measurements in the background have ended.
func (g *Gate) Wait() { g.quotas.measuring.Wait() }

// Writes describes the writes of the running call. Both methods are slow, so they are called only if a disk is
// full or the user has a limit.
type Writes interface {
	// Shrinks reports whether the call frees at least as many bytes as it writes.
	Shrinks() bool
	// RowsGrowth returns how many bytes the call adds to rows. It is negative if the call frees some.
	RowsGrowth() int64
}

// Entry applies the limits to the calls of one log entry, which run one after the other.
type Entry struct {
	gate     *Gate
	headroom *Headroom
	now      logtime.Time
	// calls are the calls that Begin has seen, including those that must wait for the next entry.
	calls []quorate.Call
}

// Begin begins an entry with calls, in a term and at a log time. It waits for up to measureWait for each user
// whose rows were not measured in that term.
func (g *Gate) Begin(calls []quorate.Call, users *acl.List, term uint64, now logtime.Time) Entry {
	e := Entry{gate: g, headroom: g.headroom.Load(), now: now, calls: calls}
	g.beyond, g.upkeepReply = nil, nil
	g.limited = g.time.begin(calls, now)
	g.quotas.begin(calls, users, term)
	return e
}

// Join adds a call that Begin has not seen, before Admit. It waits as Begin does.
func (e *Entry) Join(call *quorate.Call, users *acl.List, term uint64) {
	calls := []quorate.Call{*call}
	e.gate.limited = e.gate.time.begin(calls, e.now)
	e.gate.quotas.begin(calls, users, term)
}

// Admit is called before a call runs. If it returns an error, the call must not run.
func (e *Entry) Admit(call *quorate.Call) error {
	if !e.gate.limited {
		return nil
	}
	return e.gate.time.refusal(call, e.now)
}

// Charge is called after a command has succeeded, with the size of the entry in bytes before and after it. The
// user is nil for the process itself. If Charge returns an error, the command must be rolled back.
func (e *Entry) Charge(call *quorate.Call, user *acl.User, writes Writes, before, after int) error {
	if e.gate.Written()-e.headroom.Since+int64(after) >= e.headroom.Total {
		if err := e.chargeFullDisk(call, after-before, writes); err != nil {
			return err
		}
	}
	if user == nil || user.Bytes == 0 {
		return nil
	}
	return e.gate.quotas.charge(user, writes.RowsGrowth(), isUpkeep(call), e.now)
}

// End ends an entry that has so many bytes.
func (e *Entry) End(bytes int) { e.gate.written.Add(int64(bytes)) }
