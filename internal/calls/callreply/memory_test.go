package callreply_test

import (
	"strings"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/share"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/callreply"
	"github.com/quorate/quorate/internal/types/packed"
)

// On an idle node, a reply arrives or is too large. It is never refused as overloaded, however its bytes are divided.
func TestHold_IdleNode_NeverInvitesARetry(t *testing.T) {
	for _, c := range []struct {
		count, bytes int
		distinct     bool
		arrives      bool
	}{
		{1, 7 << 20, true, true}, {70, 100 << 10, true, true}, {20_000, 300, true, true}, {100, 1 << 20, false, true},
		{30, 1 << 20, true, false}, {100_000, 300, true, false},
	} {
		texts := []string{strings.Repeat("t", c.bytes)}
		for len(texts) < c.count {
			if c.distinct {
				texts = append(texts, strings.Clone(texts[0]))
			} else {
				texts = append(texts, texts[0])
			}
		}
		value, err := packed.Of(texts)
		if err != nil {
			t.Fatal(err)
		}
		var call quorate.Call
		bridge.Raw(&call).Packed = true
		bridge.Raw(&call).Memory = share.NewPool(8 << 20).Account("caller")
		reply := quorate.Reply{Value: value}
		if callreply.Hold(&call, &reply) != c.arrives {
			t.Errorf("%+v: Hold has the wrong result", c)
		}
		if err := callreply.Refusal(&call, &reply); !c.arrives && quorate.CodeOf(err) != quorate.CodeTooLarge {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}
