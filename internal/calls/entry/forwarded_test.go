package entry_test

import (
	"math"
	"strings"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/values"
)

// appendForwarded encodes the replies to calls with the given tags.
func appendForwarded(tags []uint64, replies []quorate.Reply) (data []byte) {
	previous := uint64(0)
	for i, tag := range tags {
		data = entry.AppendForwarded(data, previous, tag, replies[i], nil, nil)
		previous = tag
	}
	return data
}

func TestForwarded_Example(t *testing.T) {
	data := appendForwarded([]uint64{6, 7}, []quorate.Reply{{Revision: 17}, {Revision: 18}})
	if want := golden["writes.hex"].header.Forwarded; string(data) != string(want) {
		t.Errorf("encoded %x, want %x", data, want)
	}
}

func TestReadForwarded_FindsTheCallsOfOneNode(t *testing.T) {
	own, other := uint64(math.MaxUint64-1), uint64(1)<<40 // tags continue at 0
	tags := []uint64{own - 1, other, other + 1, own, own + 1, other + 2, own + 2}
	replies := make([]quorate.Reply, len(tags))
	for i := range replies {
		replies[i] = quorate.Reply{Revision: uint64(i + 1), Value: values.Int(int64(i))}
	}
	replies[4] = quorate.Reply{Revision: 5, Err: quorate.Errorf(quorate.CodeConflict, "no")}
	found := make([]quorate.Reply, 4)
	if err := entry.ReadForwarded(appendForwarded(tags, replies), own, make([]quorate.Call, len(found)), found); err != nil {
		t.Fatal(err)
	}
	mustBeSame(t, found, []quorate.Reply{replies[3], replies[4], replies[6], {}})
}

// A reply that would make the log much larger is replaced by an error: the call took effect.
func TestAppendForwarded_LargeReply_IsUnknown(t *testing.T) {
	for size, kept := range map[int]bool{1000: true, 1 << 20: false} {
		data := appendForwarded([]uint64{9}, []quorate.Reply{{Revision: 4, Value: values.Bytes(strings.Repeat("x", size))}})
		if len(data) > entry.ForwardedBytesMax {
			t.Errorf("a reply of %d bytes takes %d, over the limit of %d", size, len(data), entry.ForwardedBytesMax)
		}
		found := make([]quorate.Reply, 1)
		if err := entry.ReadForwarded(data, 9, make([]quorate.Call, 1), found); err != nil || quorate.OutcomeUnknown(found[0].Err) == kept || found[0].Revision != 4 {
			t.Errorf("a reply of %d bytes became %v %v", size, found[0], err)
		}
	}
}

func FuzzReadForwarded(f *testing.F) {
	f.Add(golden["writes.hex"].header.Forwarded, uint64(6))
	f.Add([]byte{0x0a, 0, 17}, uint64(6))
	f.Fuzz(func(t *testing.T, data []byte, first uint64) {
		testkit.CheckDecodeAlloc(t, data, func() (held int) {
			var found [3]quorate.Reply
			if err := entry.ReadForwarded(data, first, make([]quorate.Call, len(found)), found[:]); err != nil {
				return 0
			}
			for _, reply := range found {
				held += heldByReply(reply)
			}
			return held
		})
	})
}
