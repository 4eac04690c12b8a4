package statemachine

import (
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/storage"
)

// The rule bytes= of a user bounds the size of the rows that the user may write. The leader measures that
// size in the background, and adds what the user has written and deleted since. So the state needs no counter
// that expiry, other users and new rules would all have to keep right.

const (
	// measureInterval is the least time between two measurements for a user, and measureRest how many times
	// as long as the last one took.
	measureInterval, measureRest = time.Second, 20
	// measureWait is how long an entry waits for the first measurement of a user: enough for
	// some megabytes.
	measureWait = 20 * time.Millisecond
	// measureTimeMax bounds a measurement, which holds a snapshot.
	measureTimeMax = 10 * time.Minute
)

// quotas holds the usage of the users with a limit. Only Execute uses it, and Close waits.
type quotas struct {
	byName    map[string]*quota
	term      uint64 // in which they were counted
	measuring sync.WaitGroup
}

// quota is the usage of one user.
type quota struct {
	// grown is what the user has added, less what it has freed.
	grown int64
	// offset is the measured size less grown at that moment.
	offset atomic.Int64
	// due is when to measure again; nil during a measurement.
	due atomic.Pointer[time.Time]
}

// measureQuotas starts the measurements that are due for the callers of an entry.
func (r *runner) measureQuotas() {
	all := &r.machine.quotas
	if all.byName == nil || all.term != r.stamp.Term {
		all.byName, all.term = make(map[string]*quota), r.stamp.Term
	}
	var last acl.Login
	for i := range r.calls {
		login := internal.Raw(&r.calls[i]).Login
		if login == last {
			continue
		}
		last = login
		user := r.users.LoggedIn(login)
		if user == nil || user.Bytes == 0 {
			continue
		}
		if q := all.byName[user.Name]; q == nil {
			maps.DeleteFunc(all.byName, func(name string, _ *quota) bool { return r.users.Named(name) == nil })
			all.byName[user.Name] = new(quota)
			select {
			case <-r.machine.measure(user, all.byName[user.Name]):
			case <-time.After(measureWait):
			}
		} else if due := q.due.Load(); due != nil && time.Now().After(*due) {
			r.machine.measure(user, q)
		}
	}
}

// measure measures the rows of a user in the current state, and closes the channel at the end.
func (m *Machine) measure(user *acl.User, q *quota) <-chan struct{} {
	state, grown, began, done := m.View(), q.grown, time.Now(), make(chan struct{})
	q.due.Store(nil)
	m.quotas.measuring.Go(func() {
		defer close(done)
		defer state.Release()
		limited := &limitedView{View: state, timeout: measureTimeMax, work: m.turns.Work()}
		defer limited.work.Pause()
		err := m.runView(limited, ContextOf(state, 0), func(view *quorate.View) error {
			q.offset.Store(internal.StoredBytes(view, user.Writable) - grown)
			return nil
		})
		if err != nil && state.Err() == nil {
			m.log.Warn("the rows of a user could not be measured", "user", user.Name, "error", err)
		}
		q.due.Store(new(time.Now().Add(max(measureInterval, measureRest*time.Since(began)))))
	})
	return done
}

// chargeQuota counts what the running call has written, or returns an error if that exceeds the limit of
// its user. A call that does not grow the rows always passes.
func (r *runner) chargeQuota(user *acl.User) error {
	if user == nil || user.Bytes == 0 {
		return nil
	}
	q, growth := r.machine.quotas.byName[user.Name], r.batch.Growth(storage.Data)
	if used := q.offset.Load() + q.grown; growth > 0 && used+growth > user.Bytes {
		r.refused = true
		return quorate.Errorf(quorate.CodeOverloaded, "user %s stores %d bytes, and %d more are over its limit of %d: delete keys, or raise bytes=",
			user.Name, used, growth, user.Bytes)
	}
	q.grown += growth
	return nil
}
