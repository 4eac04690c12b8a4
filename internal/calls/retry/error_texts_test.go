package retry_test

import (
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/resp"
)

// Nodes and clients of v0.6.0 send and match these texts, so a change would break a rolling upgrade.
func TestErrorTexts_AreThoseOfOlderReleases(t *testing.T) {
	for _, text := range []struct{ got, want string }{
		{core.NoOperationText, " has no operation "},
		{bridge.ErrRevoked.Error(), "the user is disabled or deleted, or needs another password"},
		{retry.Throttled(time.Second).Error(), "throttled: slow calls from this caller have blocked others; try again in 1s"},
		{retry.Unknown("why").Error(), "it is not known whether the call was applied: why"},
		{resp.NotJoinedText, "has not joined a cluster yet"},
		{resp.RequiresTLSText, "requires TLS"},
	} {
		if text.got != text.want {
			t.Errorf("got the text %q, but v0.6.0 has %q", text.got, text.want)
		}
	}
	earlier := quorate.Errorf(quorate.CodeUnavailable, "it is not known whether an earlier attempt was applied; the last was not: why")
	if got := retry.Reason(earlier); got != "why" {
		t.Errorf("the reason in %q is %q, want why", earlier, got)
	}
}
