package integrity

import (
	"context"
	"errors"

	"github.com/quorate/quorate/internal/transport"
)

var verifyMethod = method[struct{}, []string]{methodVerify, func(m *Monitor, ctx context.Context, _ transport.NodeID, _ struct{}) ([]string, error) {
	found, err := m.verifyNow(ctx)
	return found[:min(len(found), repairsKept)], err
}}

// Verification is the result of Verify.
type Verification struct {
	// Found has the damage in the files of each member that has verified them, and Errors why the others have not.
	Found  map[transport.NodeID][]string
	Errors map[transport.NodeID]error
	// Comparison is nil if there is no other member, or if Incomplete says why it did not end.
	Comparison *Comparison
	Incomplete error
}

// Verify makes all members verify their files, and then compares their contents, without pauses.
func (m *Monitor) Verify(ctx context.Context) (v Verification, err error) {
	done := make(chan struct{})
	accepted := m.isStarted() && m.start(func() {
		defer close(done)
		ctx, cancel := m.whileRunning(ctx)
		defer cancel()
		members := m.parts.Group.Members()
		v.Found, v.Errors = verifyMethod.askAll(ctx, m, members, struct{}{})
		if len(members) > 1 {
			var c Comparison
			if c, v.Incomplete = m.compareAll(ctx, Comparison{Period: Period{Began: m.now()}}, false); v.Incomplete == nil {
				v.Comparison = &c
			}
		}
	})
	if !accepted {
		return Verification{}, errNotRunning
	}
	<-done
	if m.ctx.Err() != nil {
		return Verification{}, errors.Join(ctx.Err(), errNotRunning)
	}
	return v, ctx.Err()
}

// IsOlderRelease reports whether an error in Verification.Errors is from a release that cannot verify its files.
func IsOlderRelease(err error) bool {
	return transport.IsNotServed(err, transport.Control, methodVerify)
}
