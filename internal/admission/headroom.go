package admission

import (
	"math"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal"
	"github.com/quorate/quorate/internal/logtime"
	"github.com/quorate/quorate/internal/share"
)

// Headroom is how many bytes the state may grow on all members, as the member with the least free
// space has it.
type Headroom struct {
	// Total, Replies, Sessions, Reserve and Reclaiming are as in storage.Headroom.
	Total, Replies, Sessions, Reserve int64
	Reclaiming                        bool
	// Member names that member in errors.
	Member string
	// Since is Gate.Written before the free space was measured.
	Since int64
}

// unlimited is the headroom while none is known.
var unlimited = Headroom{Total: math.MaxInt64, Replies: math.MaxInt64, Sessions: math.MaxInt64}

// SetHeadroom sets how much the state may grow from the next entry on. Without room for more, Charge accepts
// only calls that free space, and those that fit lastSpace.
func (g *Gate) SetHeadroom(headroom Headroom) { g.headroom.Store(&headroom) }

// Written returns about how many bytes all entries that have ended add to the state.
func (g *Gate) Written() int64 { return g.written.Load() }

// roomDelay is how long it may take until the headroom shows that space is being reclaimed after a deletion,
// and that it is free afterwards: members merge later than the leader, and Pebble removes files later.
const roomDelay = 2 * time.Second

// chargeFullDisk returns the error of a call for which there is no headroom, or nil if the call may
// write nevertheless. The call has written so many bytes, and shrinks is the result of Writes.Shrinks.
func (e *Entry) chargeFullDisk(call *quorate.Call, wrote int, shrinks bool) error {
	g := e.gate
	if shrinks && wrote != 0 || e.headroom.Reclaiming {
		g.roomExpected = e.now.Add(roomDelay)
	}
	if shrinks || e.headroom.Total <= 0 && g.lastSpace.take(internal.CallerOf(call), int64(wrote), e.headroom, e.now) {
		return nil
	}
	if e.now < g.roomExpected || e.headroom.Total > 0 {
		// Nodes retry the call, so a caller that has deleted enough does not notice.
		return quorate.Errorf(quorate.CodeUnavailable, "the disk of %s is nearly full, and space is being reclaimed on it", e.headroom.Member)
	}
	return quorate.Errorf(quorate.CodeOverloaded, "the disk of %s is nearly full, so only calls that free space are accepted: delete keys, or give it more space", e.headroom.Member)
}

const (
	// lastSpaceShare is the part of the reserve that callers get within lastSpaceWindow: 16 MiB, or 1 MB on a disk of
	// 100 MB.
	lastSpaceShare  = 16
	lastSpaceWindow = time.Hour
	// overdraftShare is the part of the reserve by which the headroom may be negative for that. The log and other
	// programs take from the reserve too.
	overdraftShare = 4
)

// lastSpace shares out a small part of the reserve of a full disk, so that the caller that has filled the disk is
// refused long before those that write little.
type lastSpace struct {
	// asked counts the bytes of each caller, also those that were refused. granted counts the others, under one name.
	asked, granted usage
}

// take reports whether a caller may write so many bytes although the disk is full.
func (s *lastSpace) take(caller string, bytes int64, headroom *Headroom, now logtime.Time) bool {
	const all = "all"
	if caller == "" || headroom.Total <= -headroom.Reserve/overdraftShare {
		return false
	}
	s.asked.add(caller, bytes, now)
	if !share.Fair(s.asked.of(caller, now), headroom.Reserve/lastSpaceShare-s.granted.of(all, now)-bytes) {
		return false
	}
	s.granted.add(all, bytes, now)
	return true
}
