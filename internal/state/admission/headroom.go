package admission

import (
	"math"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/base/share"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
)

// Every member stores the whole state, and a member whose disk fills up cannot store the log any more. So the leader
// refuses writes before that happens. Each member keeps a reserve of free space. The headroom is how much the state may
// grow before some member has to use its reserve. A disk counts as full when the headroom is used up (Entry.Charge).
//
// Refusing every write would be a trap: nobody could delete data, locks would expire, and one caller that has filled the
// disk would stop all other callers. So this file decides which commands may still write. It asks, in this order:
//
//  1. Is the command upkeep, which renews, releases or ends a session or a lock, and within the allowance for upkeep?
//  2. Does the command free at least as many bytes as it writes?
//  3. Does its caller write so little that a small part of the reserve covers it (lastSpace)?
//
// Any other command is refused and rolled back. The error says whether waiting may help.
//
// Invariants:
//
//   - A command that frees space is never refused here, so users can always recover from a full disk.
//   - Ordinary commands get a bounded part of the reserve in each lastSpaceWindow, and none once the reserve is too low.
//   - A caller that asks for much is refused before a caller that asks for little.

// Headroom is how many bytes the state may still grow, on the member with the least free space.
type Headroom struct {
	// Total is for the whole state, and is negative if the reserve is in use. Replies is for the cached replies to calls
	// whose ids the callers chose, and Sessions for the cached replies in client sessions. Reserve is the size of the
	// reserve, without the part that grows with the state.
	Total, Replies, Sessions, Reserve int64
	// Reclaiming is true if much data was deleted, so that there will be more room soon.
	Reclaiming bool
	// RepliesRoom is what Replies and Sessions would be if no reply were cached. It is 0 if that is unknown.
	RepliesRoom int64
	// Member names that member in errors.
	Member string
	// Since is the value of Gate.Written before the free space was measured. Later entries must be subtracted from Total.
	Since int64
}

// unlimited is the headroom while none is known.
var unlimited = Headroom{Total: math.MaxInt64, Replies: math.MaxInt64, Sessions: math.MaxInt64}

// SetHeadroom sets how much the state may grow, from the next entry on.
func (g *Gate) SetHeadroom(headroom Headroom) { g.headroom.Store(&headroom) }

// Written returns the total size of all entries that have ended. It estimates how many bytes they add to the state.
func (g *Gate) Written() int64 { return g.written.Load() }

// Room returns how many bytes entries may still add to the state before a disk counts as full.
func (g *Gate) Room() int64 {
	headroom := g.headroom.Load()
	return headroom.Total - max(g.Written()-headroom.Since, 0)
}

// roomDelay is how long it may take until the headroom shows that space is being reclaimed after a deletion,
// and that it is free afterwards: members merge later than the leader, and Pebble removes files later.
const roomDelay = 2 * time.Second

// chargeFullDisk is called for a command that has written wrote bytes while a disk counts as full. It returns nil if the
// writes may stay nevertheless, and otherwise the error for the caller.
func (e *Entry) chargeFullDisk(call *quorate.Call, wrote int, writes Writes) error {
	// Upkeep beyond its allowance continues below as an ordinary command.
	if isUpkeep(call) && e.hasSpaceForUpkeep(call, wrote, writes) {
		return nil
	}
	g := e.gate
	shrinks := writes.Shrinks()
	deletes := shrinks && wrote != 0 // Shrinks is also true for a command without writes
	if deletes || e.headroom.Reclaiming {
		g.roomExpected = e.now.Add(roomDelay)
	}
	if shrinks {
		return nil
	}
	// If the last measurement found room, only the estimate of later writes says that the disk is full. The next
	// measurement may find room again, so the reserve is not touched yet.
	measuredFull := e.headroom.Total <= 0
	if measuredFull && e.hasLastSpace(call, wrote) {
		return nil
	}
	mayHaveRoomSoon := e.now < g.roomExpected || !measuredFull
	if mayHaveRoomSoon {
		// Nodes and clients retry this error, so a caller that has deleted enough does not notice it.
		return core.ReasonReclaiming.Errorf(core.CodeUnavailable, "the disk of %s is nearly full, and "+core.ReclaimingText, e.headroom.Member)
	}
	return quorate.Errorf(quorate.CodeOverloaded, "the disk of %s is nearly full, so only calls that free space are accepted: delete keys, or give it more space", e.headroom.Member)
}

// IsReclaiming reports whether an error is a leader's refusal of a call while space is being reclaimed.
func IsReclaiming(err error) bool {
	return quorate.CodeOf(err) == quorate.CodeUnavailable && core.ReasonReclaiming.In(err)
}

// hasSpaceForUpkeep counts upkeep on a full disk, and reports whether it is within its allowance. Unlike hasLastSpace, it
// does not check how much of the reserve is left: sessions must survive even if other programs fill the disk.
func (e *Entry) hasSpaceForUpkeep(call *quorate.Call, wrote int, writes Writes) bool {
	reserve := e.headroom.Reserve
	if isTrigger := bridge.TriggerName(call) != ""; isTrigger {
		// The leader runs such a trigger itself, to end sessions. Those sessions were admitted, which bounds its work.
		return true
	}
	if addsNoRow := writes.RowsGrowth() <= rewriteBytesMax; addsNoRow {
		// Only the log grows, and only until it is truncated. So a limit on the rate is enough.
		return e.gate.upkeepCalls.takeUpkeep(call, reserve/upkeepReserveBytes)
	}
	return e.gate.upkeepSpace.take(upkeepOf(call), int64(wrote), reserve/upkeepSpaceShare, e.now)
}

// hasLastSpace counts an ordinary command on a full disk, and reports whether it may write wrote bytes into the reserve.
func (e *Entry) hasLastSpace(call *quorate.Call, wrote int) bool {
	caller, reserve := bridge.CallerOf(call), e.headroom.Reserve
	if caller == "" {
		return false // a call without a caller is not counted, so no share would bound it
	}
	reserveIsLow := e.headroom.Total <= -reserve/overdraftShare
	if reserveIsLow {
		return false
	}
	return e.gate.ordinarySpace.take(caller, int64(wrote), reserve/lastSpaceShare, e.now)
}

const (
	// Within lastSpaceWindow, all ordinary commands together get 1/lastSpaceShare of the reserve: 16 MiB, or 1 MB on a disk
	// of 100 MB.
	lastSpaceShare  = 16
	lastSpaceWindow = time.Hour
	// Ordinary commands get nothing once 1/overdraftShare of the reserve is in use. That is more than their own part,
	// because the log and other programs take from the reserve too.
	overdraftShare = 4
)

// lastSpace divides a small part of the reserve among callers, so that the caller that has filled the disk is refused
// long before the callers that write little.
type lastSpace struct {
	// asked counts the bytes that each caller has tried to write. It includes refused bytes, so a caller that keeps
	// trying stays refused.
	asked usage
	// granted counts the bytes that were admitted, for all callers together.
	granted usage
}

// take reports whether a caller may write bytes, and counts them. total is what all callers together may write within the
// window. A caller may have asked for at most three times as much as then remains of total (share.Fair).
func (s *lastSpace) take(caller string, bytes, total int64, now logtime.Time) bool {
	s.asked.add(caller, bytes, now)
	asked := s.asked.of(caller, now)
	remaining := total - s.granted.of(allCallers, now) - bytes
	if !share.Fair(asked, remaining) {
		return false
	}
	s.granted.add(allCallers, bytes, now)
	return true
}
