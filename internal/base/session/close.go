package session

import (
	"context"
	"time"
)

const (
	// DropMin is the number of keys with cached replies that the cluster drops for one call, if the
	// call acknowledges that many. A session is closed in such steps, so that other calls do not
	// wait for all of it.
	DropMin = 1 << 10
	// retiredMax bounds the sessions that are yet to be closed. At Span calls each, that is
	// 256 × 16,384 = 4 million calls, or 80 s of a client that sends 50,000 a second.
	retiredMax = 256
	// closeTimeout bounds the attempts to close sessions. Sessions pile up while calls are slow, as
	// without a leader, and an election takes less than this.
	closeTimeout = 30 * time.Second
)

// isRetired reports whether a session can be closed: it has no call in flight and gets no more. The
// current session is closed too if the cluster caches many of its replies, since the next call,
// which would acknowledge them, may never come.
func (t *Tracker) isRetired(s *session) bool {
	return s.pending == 0 && (s != t.current || s.next-s.announced >= Span)
}

// retire marks a session to be closed. Beyond retiredMax the oldest is left out: its cached replies
// expire.
func (t *Tracker) retire(s *session) {
	if s == t.current {
		t.current = nil
	}
	if len(t.retired) == retiredMax {
		t.retired = t.retired[1:]
	}
	t.retired = append(t.retired, s)
	t.closing = true
}

// takeRetired returns the sessions to close. If there are none, the caller must end.
func (t *Tracker) takeRetired() []*session {
	t.mu.Lock()
	defer t.mu.Unlock()
	taken := t.retired
	t.retired = nil
	t.closing = len(taken) > 0
	return taken
}

// CloseRetired closes retired sessions until none is left, so that the cluster drops their cached
// replies now rather than after an hour. send must execute a call without an effect that has the
// given id and acknowledgment. If it fails, the session is given up, which is harmless.
func (t *Tracker) CloseRetired(ctx context.Context, send func(ctx context.Context, id string, ackedBelow uint64) error) {
	for {
		retired := t.takeRetired()
		if len(retired) == 0 {
			return
		}
		ctx, cancel := context.WithTimeout(ctx, closeTimeout)
		for _, s := range retired {
			id := ID(s.name, s.next)
			for range (s.next-s.announced)/DropMin + 1 {
				if send(ctx, id, s.next) != nil {
					break
				}
			}
		}
		cancel()
	}
}
