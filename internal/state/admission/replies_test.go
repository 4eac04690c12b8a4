package admission_test

import (
	"testing"
	"time"

	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/state/admission"
)

// One connection takes the whole share of its address. Others there still get ids, but cannot use up what other
// addresses need, however many connections they open.
func TestAdmitReply_AddressAtItsShare(t *testing.T) {
	const limit = 40_000
	l := newLeader(admission.Config{ReplyWindow: time.Hour, RepliesMax: limit})
	var cached admission.Cached
	ids := 0
	accepted := func(address string, count int, port func() uint16) (n int) {
		call := from(address)
		e := l.begin(call)
		for range count {
			ids++
			bridge.Raw(&call).Port = port()
			if err := e.AdmitReply(&call, cached); err == nil {
				e.ChargeReply(&call, 1)
				cached.Replies++
				n++
			} else if !isOverloaded(err) {
				t.Fatal(err)
			}
		}
		return n
	}
	first, second, changing := func() uint16 { return 1 }, func() uint16 { return 2 }, func() uint16 { return uint16(ids) }
	for accepted("a", 100, first) > 0 {
	}
	if cached.Replies != limit*3/4 {
		t.Fatalf("one connection got %d of %d ids", cached.Replies, limit)
	}
	if got := accepted("a", 3, second); got != 3 {
		t.Errorf("another connection of the address got %d of 3 ids", got)
	}
	if got, most := accepted("a", 100, changing), limit/4/500; got > most {
		t.Errorf("new connections of the address got %d ids within a minute, want up to %d", got, most)
	}
	for range 50 {
		l.pass(30 * time.Second)
		accepted("a", 50, changing)
	}
	if got := accepted("b", limit/8, first); got != limit/8 {
		t.Errorf("another address got %d of %d ids", got, limit/8)
	}
}

// Whichever limit refuses a caller, the share has shown it before.
func TestRepliesShare_RisesBeforeARefusal(t *testing.T) {
	for name, c := range map[string]struct{ replyBytes, diskBytes, room int64 }{
		"many replies": {50, 50, 1 << 40}, "large replies": {10_000, 10_000, 1 << 20},
		"compressed replies": {10_000, 100, 1 << 20}, "large replies on a large disk": {10_000, 10_000, 1 << 40},
	} {
		for _, ackedBelow := range []uint64{0, 1} {
			l := newLeader(admission.Config{ReplyWindow: time.Hour, RepliesMax: 10_000})
			call := from("one")
			bridge.Raw(&call).AckedBelow = ackedBelow
			for count := int64(0); ; count++ {
				room, cached := admission.Headroom{Replies: c.room - count*c.diskBytes, Sessions: c.room, RepliesRoom: c.room}, admission.Cached{Replies: uint64(count)}
				if ackedBelow > 0 {
					room.Replies, room.Sessions = room.Sessions, room.Replies
					cached = admission.Cached{Sessions: uint64(count)}
				}
				l.SetHeadroom(room)
				e, share := l.begin(call), l.RepliesShare(cached, l.now)
				if count == 0 && share != 0 {
					t.Errorf("%s: the share of no replies is %v", name, share)
				}
				if !e.HasRoomForReply(&call, cached) {
					if share < 0.74 || share > 0.8 {
						t.Errorf("%s: reply %d is refused at a share of %v", name, count, share)
					}
					break
				}
				e.ChargeReply(&call, admission.ReplyUnits(make([]byte, c.replyBytes)))
			}
		}
	}
}
