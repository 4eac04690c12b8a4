package replica

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/values"
)

func TestLargeReplies_Limits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := largeReplies{bytesMax: 3 * largeReplyBytes}
		callOf := func(id quorate.CallID) []quorate.Call {
			calls := []quorate.Call{{ID: id}}
			bridge.Raw(&calls[0]).AckedBelow = 1
			return calls
		}
		commit := func(id quorate.CallID, bytes int) {
			for _, r := range largeAmong(callOf(id), []quorate.Reply{{Revision: 7, Value: values.Bytes(strings.Repeat("x", bytes))}}) {
				l.keep(r)
			}
		}
		expect := func(calls []quorate.Call, revision uint64, restored bool) {
			t.Helper()
			replies := []quorate.Reply{{Revision: revision, Err: quorate.Errorf(quorate.CodeTooLarge, "lost")}}
			l.restore(calls, replies)
			if (replies[0].Err == nil) != restored {
				t.Errorf("the retry of %s gets the error %v", calls[0].ID, replies[0].Err)
			}
		}
		commit("a", largeReplyBytes)
		commit("b", largeReplyBytes)
		commit("small", 10)
		expect(callOf("a"), 7, true)
		expect(callOf("a"), 8, false)
		expect(callOf("small"), 7, false)

		crowded := callOf("a")
		bridge.Raw(&crowded[0]).Budget = &core.ReplyBudget{Max: largeReplyBytes / 2}
		expect(crowded, 7, false)

		commit("huge", 4*largeReplyBytes)
		expect(callOf("b"), 7, false)
		expect(callOf("huge"), 7, true)
		time.Sleep(largeReplyTime + time.Second)
		expect(callOf("huge"), 7, false)
	})
}
