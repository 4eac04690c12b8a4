package retry_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/internal/core"
)

var reasons = []core.Reason{
	core.ReasonThrottled, core.ReasonStillReading, core.ReasonResultTooLarge, core.ReasonReclaiming, core.ReasonOlderLeader,
	core.ReasonRevoked, core.ReasonKeptChanging,
}

// transmit returns an error as another process receives it.
func transmit(t *testing.T, err error) error {
	t.Helper()
	reply, failure := entry.ReadReply(entry.AppendReply(nil, quorate.Reply{Err: err}))
	if failure != nil {
		t.Fatal(failure)
	}
	return reply.Err
}

func mustHaveOnly(t *testing.T, err error, want core.Reason) {
	t.Helper()
	for _, reason := range reasons {
		if got := reason.In(err); got != (reason == want) {
			t.Errorf("%q has the reason%s: %t", err, reason, got)
		}
	}
}

func TestReason_ReachesOtherProcessesWithAnyMessage(t *testing.T) {
	for _, reason := range reasons {
		err := reason.Errorf(core.CodeUnavailable, "any words")
		for _, sent := range []error{err, retry.Uncertain(err), core.ReplicableError(fmt.Errorf("%w, and more", err))} {
			got := transmit(t, transmit(t, sent))
			mustHaveOnly(t, got, reason)
			if got.Error() != sent.Error() || !errors.Is(got, err) {
				t.Errorf("%q arrives as %q", sent, got)
			}
		}
	}
	mustHaveOnly(t, transmit(t, quorate.Errorf(quorate.CodeUnavailable, "any words")), "")
	mustHaveOnly(t, errors.New("any words"), "")
	mustHaveOnly(t, nil, "")
}

func TestReason_DecidesTheRetry(t *testing.T) {
	reworded := func(err error) quorate.Reply {
		e := *err.(*quorate.Error)
		e.Message = "other words"
		return quorate.Reply{Err: transmit(t, &e)}
	}
	if !retry.IsThrottled(reworded(retry.Throttled(time.Second))) || !retry.IsStillReading(reworded(retry.StillReading("now"))) {
		t.Error("an error is not recognized after its message has changed")
	}
}

// Mixed(v0.7.0): its nodes and clients send these texts without a reason, and match them.
func TestPreviousRelease_ErrorTexts(t *testing.T) {
	for _, c := range []struct {
		code           quorate.Code
		released, sent string
		reason         core.Reason
	}{
		{quorate.CodeOverloaded, "throttled: slow calls from this caller have blocked others; try again in 1s", retry.Throttled(time.Second).Error(), core.ReasonThrottled},
		{quorate.CodeTooSlow, "the query was still reading now", retry.StillReading("now").Error(), core.ReasonStillReading},
		{quorate.CodeUnauthenticated, "the user is disabled or deleted, or needs another password", bridge.ErrRevoked.Error(), core.ReasonRevoked},
		{quorate.CodeUnavailable, "space is being reclaimed on it", core.ReclaimingText, core.ReasonReclaiming},
		{quorate.CodeUnavailable, "the leader runs an older release of the service", core.OlderLeaderText, core.ReasonOlderLeader},
		{
			quorate.CodeUnavailable, "other transactions kept changing what this one reads; use a command for rows with many concurrent writers",
			core.KeptChangingText, core.ReasonKeptChanging,
		},
		{quorate.CodeUnknownOperation, " has no operation ", core.NoOperationText, ""},
		{quorate.CodeUnavailable, "it is not known whether the call was applied: why", retry.Unknown("why").Error(), ""},
	} {
		if c.sent != c.released {
			t.Errorf("got the text %q, but v0.7.0 has %q", c.sent, c.released)
		}
		mustHaveOnly(t, transmit(t, &quorate.Error{Code: c.code, Message: c.released}), c.reason)
		mustHaveOnly(t, transmit(t, &quorate.Error{Code: "of_a_service", Message: c.released}), "")
	}
}
