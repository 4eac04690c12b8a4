package integrity

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/replication/transport"
)

var verifyMethod = method[time.Duration, []string]{transport.MethodVerify, (*Monitor).verifyNow}

// verifyNow verifies all files at full speed. It returns the damage that this node has, or has had since the verification
// began on another member, some time ago.
func (m *Monitor) verifyNow(ctx context.Context, _ transport.NodeID, elapsed time.Duration) (found []string, err error) {
	began := time.Now().Add(-elapsed)
	select {
	case m.onDemand <- struct{}{}:
		defer func() { <-m.onDemand }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	v := verification{monitor: m}
	err = v.run(ctx)
	m.mu.Lock()
	if damage := m.known.current(); damage != nil {
		v.found = append(v.found, damage.Cause)
	}
	for _, repair := range m.repaired {
		if repair.At.After(began) {
			v.found = append(v.found, repair.Damage.Cause)
		}
	}
	m.mu.Unlock()
	if len(v.found) > 0 {
		err = nil // an unusable state cannot be verified
	}
	slices.Sort(v.found)
	found = slices.Compact(v.found)
	return found[:min(len(found), repairsKept)], err
}

// Verification is the result of Verify.
type Verification struct {
	// Found has the damage in the files of each member that has verified them, and Errors why the others have not.
	Found  map[transport.NodeID][]string
	Errors map[transport.NodeID]error
	// Comparison is nil if there is no other member, or if Incomplete says why it did not end.
	Comparison *Comparison
	Incomplete error
}

// Verify compares the contents of all members, and then makes them verify their files, without pauses.
func (m *Monitor) Verify(ctx context.Context) (v Verification, err error) {
	done := make(chan struct{})
	accepted := m.isStarted() && m.start(func() {
		defer close(done)
		ctx, cancel := m.whileRunning(ctx)
		defer cancel()
		members, began := m.parts.Group.Members(), time.Now()
		if len(members) > 1 {
			var c Comparison
			if c, v.Incomplete = m.compareAll(ctx, Comparison{Period: Period{Began: m.now()}}, false); v.Incomplete == nil {
				v.Comparison = &c
			}
		}
		v.Found, v.Errors = verifyMethod.askAll(ctx, m, members, time.Since(began))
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
	return transport.IsNotServed(err, transport.Control, transport.MethodVerify)
}
