package respapi

import (
	"strings"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/values"
)

func TestFrame_CachedReplyThatDoesNotFit_IsUnknown(t *testing.T) {
	large := values.Bytes(strings.Repeat("x", frameReplyBytesMax))
	for _, name := range []string{"BOOK", "?BOOK", "??BOOK", "?TXN"} {
		f := frame{
			calls:   []quorate.Call{{Name: name, ID: "id"}},
			replies: []quorate.Reply{{Value: large, Revision: 7}},
		}
		f.classify(quorate.Define("empty"))
		f.fit()
		replies, err := entry.ReadReplies(entry.AppendReplies(nil, f.replies))
		if err != nil || quorate.CodeOf(replies[0].Err) != quorate.CodeTooLarge || !quorate.OutcomeUnknown(replies[0].Err) {
			t.Errorf("%s: got %+v, %v", name, replies, err)
		}
	}
}
