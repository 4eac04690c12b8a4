package admission

import (
	"sync"
	"time"

	"github.com/quorate/quorate/internal/base/logtime"
)

// callersMax bounds the callers that are counted one by one. All others share a count.
const callersMax = 10_000

// allCallers is the name under which a usage counts a sum. No caller has it.
const allCallers = "\x00all"

// usage is a sliding-window counter for each name.
type usage struct {
	window time.Duration

	// mu guards the fields below.
	mu sync.Mutex
	// recent holds the counts since a log time, and before those of the half window that ended then.
	recent, before map[string]int64
	since          logtime.Time
}

// add counts n more for a name, or fewer.
func (u *usage) add(name string, n int64, now logtime.Time) {
	if name == "" || n == 0 {
		return
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	u.advance(now)
	u.recent[u.known(name)] += n
}

// of returns the count of a name.
func (u *usage) of(name string, now logtime.Time) int64 {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.advance(now)
	name = u.known(name)
	return u.recent[name] + u.before[name]
}

// forget sets the count of a name to zero.
func (u *usage) forget(name string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	delete(u.recent, name)
	delete(u.before, name)
}

// largest returns the highest count of any name.
func (u *usage) largest(now logtime.Time) (most int64) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.advance(now)
	for _, counts := range []map[string]int64{u.recent, u.before} {
		for name := range counts {
			most = max(most, u.recent[name]+u.before[name])
		}
	}
	return most
}

// known returns the name under which one is counted. The mutex must be held.
func (u *usage) known(name string) string {
	if _, known := u.recent[name]; !known && len(u.recent) >= callersMax {
		return ""
	}
	return name
}

// advance forgets what is too old. The mutex must be held.
func (u *usage) advance(now logtime.Time) {
	half := u.window / 2
	if u.recent != nil && now < u.since.Add(half) {
		return
	}
	u.before = u.recent
	if now >= u.since.Add(2*half) {
		u.before = nil
	}
	u.recent, u.since = make(map[string]int64), now
}
