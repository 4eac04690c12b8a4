package readindex

import (
	"slices"
	"sync"
	"time"
)

// A round needs the answers of only half of the other voters. Each further question costs the leader a write and a read, and
// wakes a follower for nothing. So a round that has asked all voters leaves a shortlist of those that answered first, and the
// rounds of the next few milliseconds ask only them.
//
// The shortlist expires shortlistTime after its round began. Rounds that still wait then ask the other voters too, and the next
// round asks all voters again. So a voter that falls silent delays reads once, and for less than that time. Distant nodes, whose
// rounds take longer, always ask all voters. Nothing here decides whether a read is confirmed.

// shortlistTime is how long a shortlist lasts: dozens of rounds between near nodes.
const shortlistTime = 3 * time.Millisecond

// shortlist has the voters that rounds ask first. The zero value is empty, and any goroutine may use it.
type shortlist struct {
	// mu guards the fields below.
	mu     sync.Mutex
	voters []string
	until  time.Time
	// expired is closed at until. It is nil before the first round uses these voters, so occasional reads set no timer.
	expired chan struct{}
}

// set notes the voters that have confirmed a round that asked all voters, and when that round began.
func (s *shortlist) set(voters []string, began time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.voters, s.until, s.expired = voters, began.Add(shortlistTime), nil
}

// split divides voters into those to ask immediately, and those to ask at the latest when expired is closed.
func (s *shortlist) split(voters []string) (first, reserves []string, expired <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, voter := range voters {
		if slices.Contains(s.voters, voter) {
			first = append(first, voter)
		} else {
			reserves = append(reserves, voter)
		}
	}
	left := time.Until(s.until)
	// After a change of the configuration, the shortlist may be too short.
	if left <= 0 || len(first) < confirmationsNeeded(voters) || len(reserves) == 0 {
		return voters, nil, nil
	}
	if s.expired == nil {
		closing := make(chan struct{})
		time.AfterFunc(left, func() { close(closing) })
		s.expired = closing
	}
	return first, reserves, s.expired
}
