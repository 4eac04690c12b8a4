package leaderpolicy

import (
	"cmp"
	"sync"
	"time"

	"github.com/quorate/quorate/internal/replication/transport"
)

// Changes records the changes of leader that this node observes. The zero value is ready.
type Changes struct {
	// mu guards the fields below.
	mu sync.Mutex
	// leader is the newest one that this node has known, in term. cause says why it was elected; it is empty for the first.
	leader transport.NodeID
	term   uint64
	cause  string
	// missed is since when this node has known no leader; zero while it knows one.
	missed  time.Time
	notice  handoverNotice
	history History
}

// handoverNotice announces the end of a term. It expires, because the handover may fail.
type handoverNotice struct {
	term   uint64
	reason Reason
	// count is the number of handovers in a row for the reason, with this one. A member that was away has missed some.
	count   int
	expires time.Time
}

// Observe records the leader of a term, unless it is known. It returns why that leader was elected.
func (c *Changes) Observe(leader transport.NodeID, term uint64, timeout time.Duration) (cause string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	ended := cmp.Or(c.missed, time.Now())
	if leader == "" {
		c.missed = ended
		return ""
	}
	c.missed = time.Time{}
	if term < c.term || term == c.term && leader == c.leader {
		return c.cause
	}
	reason := reasonLost
	if c.notice.term == c.term && ended.Before(c.notice.expires) {
		reason = c.notice.reason
	}
	if c.leader != "" {
		c.cause = "the previous leader was replaced because " + reason.String()
	}
	if c.leader != "" && c.leader != leader {
		c.history = c.history.after(c.leader, reason, ended, timeout)
		if past := &c.history.handovers[reason]; reason != reasonLost && !reason.Requested() {
			past.count = max(past.count, c.notice.count)
		}
	}
	c.leader, c.term = leader, term
	return c.cause
}

// Expect records that the leader of a term hands over. The notice expires after validFor.
func (c *Changes) Expect(leader transport.NodeID, term uint64, reason Reason, count int, validFor time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if leader == c.leader && term == c.term {
		c.notice = handoverNotice{term, reason, count, time.Now().Add(validFor)}
	}
}

// History returns the changes so far.
func (c *Changes) History() History {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.history
}
