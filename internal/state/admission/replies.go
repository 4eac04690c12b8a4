package admission

import (
	"strconv"
	"strings"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/base/session"
	"github.com/quorate/quorate/internal/base/share"
	"github.com/quorate/quorate/internal/bridge"
)

const (
	// replyBytesUsual is how much disk a small cached reply takes.
	replyBytesUsual = 200
	// A caller at its share of cached replies gets one in extraShare of the free ones within extraWindow: with the
	// default limit 70 a second, and in an hour less than a quarter of what was free. A connection that asks
	// for more than one in connectionShare of these gets none.
	extraWindow     = time.Minute
	extraShare      = 500
	connectionShare = 4
)

// Cached is the number of keys with cached replies in the state.
type Cached struct {
	// Replies is for ids that callers chose, Sessions for the sessions of clients and nodes.
	Replies, Sessions uint64
}

// ReplyUnits returns how much a cached reply counts.
func ReplyUnits(record []byte) int64 { return 1 + int64(len(record)/replyBytesUsual) }

// inSession reports whether the reply to a call is cached in a session.
func inSession(call *quorate.Call) bool { return bridge.Raw(call).AckedBelow > 0 }

// AdmitReply returns an error if HasRoomForReply reports false.
func (e *Entry) AdmitReply(call *quorate.Call, cached Cached) error {
	if e.HasRoomForReply(call, cached) {
		return nil
	}
	known := cached.Replies
	if inSession(call) {
		known = cached.Sessions
	}
	return quorate.Errorf(quorate.CodeOverloaded,
		"the cluster keeps the replies of %d calls with an id, and has no room for more from this caller; try again later", known)
}

// HasRoomForReply reports whether the reply to a call with a new id may be cached, and counts the request.
// Ids that users choose, sessions of clients and sessions of nodes have a limit each, so that none
// crowds out another. Of the first two each caller has a fair share, and upkeep has an allowance beyond the limit.
func (e *Entry) HasRoomForReply(call *quorate.Call, cached Cached) bool {
	e.gate.upkeepReply = nil
	return e.hasOrdinaryRoom(call, cached) || isUpkeep(call) && e.hasUpkeepRoom(call)
}

// hasUpkeepRoom reports whether the caller of upkeep has room for another reply in the allowance.
func (e *Entry) hasUpkeepRoom(call *quorate.Call) bool {
	total := int64(e.gate.repliesMax / upkeepRepliesShare)
	if reserve := e.headroom.Reserve; reserve > 0 {
		total = min(total, reserve/upkeepSpaceShare/replyBytesUsual)
	}
	held := &e.gate.sharesOf(call).upkeep
	if !share.Fair(held.of(upkeepOf(call), e.now)+1, total-held.of(allCallers, e.now)-1) {
		return false
	}
	e.gate.upkeepReply = call
	return true
}

func (e *Entry) hasOrdinaryRoom(call *quorate.Call, cached Cached) bool {
	known, most, headroom := cached.Replies, e.gate.repliesMax, e.headroom.Replies
	if inSession(call) {
		known, headroom = cached.Sessions, e.headroom.Sessions
		if strings.HasPrefix(string(call.ID), session.NodePrefix) {
			return known < 2*most // nodes acknowledge their calls soon
		}
	}
	free := e.gate.freeUnits(known, headroom)
	if free == 0 {
		return false
	}
	allowed, beyond := e.gate.sharesOf(call).allows(call, free, e.now)
	e.gate.beyond = nil
	if beyond {
		e.gate.beyond = call
	}
	return allowed
}

// freeUnits returns the ReplyUnits that fit beside so many cached replies, into so many bytes of headroom.
func (g *Gate) freeUnits(known uint64, headroom int64) int64 {
	if known >= g.repliesMax || headroom <= 0 {
		return 0
	}
	return min(int64(g.repliesMax-known), headroom/replyBytesUsual+1)
}

// RepliesShare returns how much of the room for cached replies is used, from 0 to 1, by the limit that is nearest. A caller
// that holds all of them is refused at three quarters. It may be called concurrently with an Entry.
func (g *Gate) RepliesShare(cached Cached, now logtime.Time) float64 {
	room := g.headroom.Load()
	shareOf := func(known uint64, headroom int64, shares *replyShares) float64 {
		used := float64(known) / float64(g.repliesMax)
		if room.RepliesRoom > 0 {
			used = max(used, 1-float64(headroom)/float64(room.RepliesRoom))
		}
		// A long reply counts as many for its caller, even if it takes little of the disk.
		if held := shares.largest(now); held > 0 {
			used = max(used, float64(held)/float64(held+g.freeUnits(known, headroom)))
		}
		return min(used, 1)
	}
	return max(shareOf(cached.Replies, room.Replies, &g.chosenReplies), shareOf(cached.Sessions, room.Sessions, &g.sessionReplies))
}

// ChargeReply counts the ReplyUnits that a call has added to the cached replies, less those that it has freed.
func (e *Entry) ChargeReply(call *quorate.Call, units int64) {
	s, caller := e.gate.sharesOf(call), bridge.CallerOf(call)
	s.add(caller, units, e.now)
	if e.gate.beyond == call && units > 0 {
		s.extra.add(caller, units, e.now)
	}
	if e.gate.upkeepReply == call && units > 0 || units < 0 && s.hasUpkeep {
		s.chargeUpkeep(upkeepOf(call), units, e.now)
	}
}

// chargeUpkeep changes what a caller holds of the allowance for upkeep. Any call of the caller may free those replies,
// because it acknowledges all earlier ones of its session.
func (s *replyShares) chargeUpkeep(caller string, units int64, now logtime.Time) {
	units = max(units, -max(s.upkeep.of(caller, now), 0))
	s.upkeep.add(caller, units, now)
	s.upkeep.add(allCallers, units, now)
	s.hasUpkeep = s.upkeep.of(allCallers, now) > 0
}

// sharesOf returns the shares in which the reply to a call counts.
func (g *Gate) sharesOf(call *quorate.Call) *replyShares {
	if inSession(call) {
		return &g.sessionReplies
	}
	return &g.chosenReplies
}

// replyShares is how many cached replies each caller has, in units of replyBytesUsual.
//
// A caller at its share would have to wait an hour for room, and one address may be many programs.
// So its connections that ask for few replies still get some, slowly enough that most of what is free
// remains for other callers.
type replyShares struct {
	usage
	// asked counts the new ids of each connection of callers that hold much, and extra those that each caller has
	// got beyond its share.
	asked, extra usage
	// upkeep counts what each caller holds of the allowance for upkeep, and their sum. hasUpkeep is false if the sum is 0.
	upkeep    usage
	hasUpkeep bool
}

func (s *replyShares) setWindow(window time.Duration) {
	s.window = window
	s.upkeep.window = window
	s.asked.window = extraWindow
	s.extra.window = extraWindow
}

// allows reports whether a call may have its reply cached when there is room for so many, and whether that
// reply is beyond the share of its caller.
func (s *replyShares) allows(call *quorate.Call, free int64, now logtime.Time) (allowed, beyond bool) {
	caller := bridge.CallerOf(call)
	if caller == "" || free <= 0 {
		return free > 0, false
	}
	held := s.of(caller, now)
	if held < free {
		return true, false
	}
	raw := bridge.Raw(call)
	connection := caller + "\x00" + raw.Address + ":" + strconv.Itoa(int(raw.Port))
	s.asked.add(connection, 1, now)
	if share.Fair(held+1, free-1) {
		return true, false
	}
	extraMax := free / extraShare
	beyond = s.extra.of(caller, now) < extraMax && s.asked.of(connection, now) <= extraMax/connectionShare
	return beyond, beyond
}
