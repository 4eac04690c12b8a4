package integrity

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate/internal/replication/raftgroup"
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
	// Found has the damage in the files of each member that has verified them, and Errors why the others have not,
	// except observers.
	Found  map[transport.NodeID][]string
	Errors map[transport.NodeID]error
	// Comparison is nil if there is no other member, or if Incomplete says why it did not end.
	Comparison *Comparison
	Incomplete error
	// Disputes has the open disputes of all members.
	Disputes []Difference
}

// Verify compares the contents of all members, and then makes them verify their files, without pauses.
func (m *Monitor) Verify(ctx context.Context) (v Verification, err error) {
	err = m.onRequest(ctx, func(ctx context.Context) error {
		members, began := m.parts.Group.Members(), time.Now()
		time.Sleep(time.Millisecond) // so that each repair which this causes is later, also by a coarse clock
		if len(members) > 1 {
			var c Comparison
			if c, v.Incomplete = m.compareAll(ctx, Comparison{Period: Period{Began: m.now()}}, false); v.Incomplete == nil {
				v.Comparison = &c
			}
			if errors.Is(v.Incomplete, errTooFewMembers) && slices.Equal(idsOf(withoutObservers(members)), []transport.NodeID{m.parts.Self}) {
				v.Incomplete = nil // the only voter needs no observer
			}
		}
		v.Disputes = m.askDisputes(ctx, members)
		if v.Comparison != nil { // the report may have reached no member
			v.Disputes = WithDifferences(v.Disputes, slices.DeleteFunc(slices.Clone(v.Comparison.Differences), func(d Difference) bool { return !d.IsDispute() })...)
		}
		v.Found, v.Errors = m.verifyAll(ctx, members, began)
		return ctx.Err()
	})
	return v, err
}

// verifyAll makes some members verify their files. It waits for observers only about twice as long as for the others.
func (m *Monitor) verifyAll(ctx context.Context, members []raftgroup.Member, began time.Time) (map[transport.NodeID][]string, map[transport.NodeID]error) {
	observers := slices.DeleteFunc(slices.Clone(members), func(member raftgroup.Member) bool { return !member.Observer })
	patience, cancel := context.WithCancel(ctx)
	defer cancel()
	var observed map[transport.NodeID][]string
	var asking sync.WaitGroup
	asked := time.Now()
	asking.Go(func() { observed, _ = verifyMethod.askAll(patience, m, observers, time.Since(began)) })
	found, errs := verifyMethod.askAll(ctx, m, withoutObservers(members), time.Since(began))
	limit := time.AfterFunc(time.Since(asked)+digestTimeouts*m.parts.ElectionTimeout, cancel)
	defer limit.Stop()
	asking.Wait()
	maps.Copy(found, observed)
	return found, errs
}

// onRequest runs the work of a caller so that the monitor waits for it, with a context that also ends when the node closes.
func (m *Monitor) onRequest(ctx context.Context, work func(context.Context) error) error {
	done := make(chan error, 1)
	accepted := m.isStarted() && m.start(func() {
		ctx, cancel := m.whileRunning(ctx)
		defer cancel()
		done <- work(ctx)
	})
	if !accepted {
		return errNotRunning
	}
	if err := <-done; m.ctx.Err() == nil {
		return err
	}
	return errors.Join(ctx.Err(), errNotRunning)
}

var rowMethod = method[[]byte, []byte]{transport.MethodRow, func(m *Monitor, _ context.Context, _ transport.NodeID, key []byte) ([]byte, error) {
	view := m.parts.Machine.View()
	defer view.Release()
	for _, value := range view.Scan(key, append(slices.Clip(key), 0)) { // Get may answer from the row cache
		return append([]byte{}, value...), view.Err()
	}
	return nil, view.Err()
}}

// Copies returns what each member that answers has under a key of the Data space, even if it is suspect; nil for no row.
func (m *Monitor) Copies(ctx context.Context, key []byte) (map[transport.NodeID][]byte, error) {
	var copies map[transport.NodeID][]byte
	err := m.onRequest(ctx, func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, prepareTimeouts*m.parts.ElectionTimeout)
		defer cancel()
		copies, _ = rowMethod.askAll(ctx, m, m.parts.Group.Members(), key)
		return nil
	})
	return copies, err
}
