package admission

import (
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/bridge"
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
)

// Measure takes a snapshot of the state, and returns a function that measures the rows of a user in it. That
// function is called once, in the background. ok is false if it has failed.
type Measure func(user *acl.User) func() (bytes int64, ok bool)

// quotas holds the usage of the users with a limit.
type quotas struct {
	measure   Measure
	byName    map[string]*quota
	term      uint64 // in which they were counted
	measuring sync.WaitGroup
	// overdrafts counts the bytes that the upkeep of each user has added beyond its limit.
	overdrafts usage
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

// begin starts the measurements that are due for the callers of an entry.
func (all *quotas) begin(calls []quorate.Call, users *acl.List, term uint64) {
	if all.byName == nil || all.term != term {
		all.byName, all.term = make(map[string]*quota), term
	}
	var last acl.Login
	for i := range calls {
		login := bridge.Raw(&calls[i]).Login
		if login == last {
			continue
		}
		last = login
		user := users.LoggedIn(login)
		if user == nil || user.Bytes == 0 {
			continue
		}
		if q := all.byName[user.Name]; q == nil {
			maps.DeleteFunc(all.byName, func(name string, _ *quota) bool { return users.Named(name) == nil })
			all.byName[user.Name] = new(quota)
			select {
			case <-all.start(user, all.byName[user.Name]):
			case <-time.After(measureWait):
			}
		} else if due := q.due.Load(); due != nil && time.Now().After(*due) {
			all.start(user, q)
		}
	}
}

// start measures the rows of a user in the current state, and closes the channel at the end.
func (all *quotas) start(user *acl.User, q *quota) <-chan struct{} {
	measure := all.measure(user)
	grown, began, done := q.grown, time.Now(), make(chan struct{})
	q.due.Store(nil)
	all.measuring.Go(func() {
		defer close(done)
		if bytes, ok := measure(); ok {
			q.offset.Store(bytes - grown)
		}
		q.due.Store(new(time.Now().Add(max(measureInterval, measureRest*time.Since(began)))))
	})
	return done
}

// charge counts by how much a call has grown the rows of a user with a limit, or returns an error if that exceeds
// the limit. A call that does not grow the rows always passes.
func (all *quotas) charge(user *acl.User, growth int64, upkeep bool, now logtime.Time) error {
	q := all.byName[user.Name]
	if used := q.offset.Load() + q.grown; growth > 0 && used+growth > user.Bytes && !(upkeep && all.overdraw(user, growth, now)) {
		return quorate.Errorf(quorate.CodeOverloaded, "user %s stores %d bytes, and %d more would exceed its limit of %d: delete keys, or raise bytes=",
			user.Name, used, growth, user.Bytes)
	}
	q.grown += growth
	return nil
}

// overdraw counts upkeep that exceeds the limit of a user, and reports whether it is within its allowance.
func (all *quotas) overdraw(user *acl.User, growth int64, now logtime.Time) bool {
	if growth <= rewriteBytesMax {
		return true
	}
	if all.overdrafts.of(user.Name, now)+growth > upkeepQuotaBytes {
		return false
	}
	all.overdrafts.add(user.Name, growth, now)
	return true
}
