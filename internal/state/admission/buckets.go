package admission

import (
	"maps"
	"sync"
	"time"
)

// bucket is a token bucket that holds the calls of one second.
type bucket struct {
	name string
	rate int64 // in calls a second
}

// buckets holds the levels of token buckets. It is safe for concurrent use, and the zero value is ready.
type buckets struct {
	// mu guards the fields below.
	mu sync.Mutex
	// full is when each bucket is full again. The buckets that were full at swept are left out.
	full  map[string]time.Time
	swept time.Time
}

// take takes a token from each bucket, or from none, and reports whether it could.
func (b *buckets) take(from ...bucket) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	now := time.Now()
	if b.full == nil {
		b.full = make(map[string]time.Time)
	}
	if now.Sub(b.swept) > time.Second {
		maps.DeleteFunc(b.full, func(_ string, full time.Time) bool { return full.Before(now) })
		b.swept = now
	}
	owed := func(one bucket) time.Duration {
		return max(b.full[one.name].Sub(now), 0) + time.Second/time.Duration(one.rate)
	}
	for _, one := range from {
		if owed(one) > time.Second {
			return false
		}
	}
	for _, one := range from {
		b.full[one.name] = now.Add(owed(one))
	}
	return true
}
