package lease

import "time"

// ValidUntil returns the time at which the context of the hold ends unless the session is renewed, and a channel that is
// closed after the next renewal. With it, another process can stop the holder's work even while this process is paused.
// The context may end sooner, for example after Release.
func (h *Hold) ValidUntil() (deadline time.Time, renewed <-chan struct{}) {
	s := h.session
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.validUntil, s.renewed
}
