package statemachine

import (
	"context"
	"math"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal"
	"github.com/quorate/quorate/internal/logtime"
	"github.com/quorate/quorate/internal/share"
	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/internal/transport"
)

// Headroom is how many bytes the state may grow on all members, as the member with the least free
// space has it.
type Headroom struct {
	storage.Headroom
	// Member is that member.
	Member transport.Member
	// Since is Machine.Written before the free space was looked at.
	Since int64
}

// unlimited is the headroom while none is known.
var unlimited = Headroom{Headroom: storage.Headroom{Total: math.MaxInt64, Replies: math.MaxInt64, Sessions: math.MaxInt64}}

// SetHeadroom sets how much the state may grow from now on. Without room for more, Execute accepts
// only calls that free space, and those that fit lastSpace.
func (m *Machine) SetHeadroom(headroom Headroom) { m.headroom.Store(&headroom) }

// Written returns about how many bytes this node has written as the leader.
func (m *Machine) Written() int64 { return m.written.Load() }

// DiskHeadroom returns how much the state may grow on the disk of this node.
func (m *Machine) DiskHeadroom() (storage.Headroom, error) { return m.state().Headroom() }

// DiskBytes returns the size of the state on the disk of this node.
func (m *Machine) DiskBytes() int64 { return m.state().DiskBytes() }

// Reclaim frees the space of deleted and overwritten data on the disk of this node.
func (m *Machine) Reclaim(ctx context.Context) error { return m.state().Reclaim(ctx) }

// currentHeadroom returns the headroom for an entry.
func (m *Machine) currentHeadroom() *Headroom {
	if headroom := m.headroom.Load(); headroom != nil {
		return headroom
	}
	return &unlimited
}

// roomDelay is how long it may take until the headroom shows that space is being reclaimed after a deletion,
// and that it is free afterwards: members merge later than the leader, and Pebble removes files later.
const roomDelay = 2 * time.Second

// errNoHeadroom returns the error of a call for which there is no headroom, or nil. The call has
// written so many bytes.
func (r *runner) errNoHeadroom(call *quorate.Call, wrote int) error {
	written := r.machine.Written() - r.headroom.Since + int64(r.batch.Bytes())
	if r.headroom.Total > written {
		return nil
	}
	shrinks, now := r.batch.Shrinks(), r.meta.Clock.Time
	if shrinks && wrote != 0 || r.headroom.Reclaiming {
		r.machine.roomExpected.Store(int64(now.Add(roomDelay)))
	}
	if shrinks || r.headroom.Total <= 0 && r.machine.lastSpace.take(internal.CallerOf(call), int64(wrote), r.headroom, now) {
		return nil
	}
	r.refused = true
	if int64(now) < r.machine.roomExpected.Load() || r.headroom.Total > 0 {
		// Nodes retry the call, so a caller that has deleted enough does not notice.
		return quorate.Errorf(quorate.CodeUnavailable, "the disk of %s is nearly full, and space is being reclaimed on it", r.headroom.Member)
	}
	return quorate.Errorf(quorate.CodeOverloaded, "the disk of %s is nearly full, so only calls that free space are accepted: delete keys, or give it more space", r.headroom.Member)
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
