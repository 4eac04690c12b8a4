package statemachine

import (
	"sync"

	"github.com/quorate/quorate/internal/base/logtime"
)

// ExpiryChanged returns a channel that is closed when a key expires earlier than any did at the
// time of the call, or when the time of the next expiry is known more exactly.
func (m *Machine) ExpiryChanged() <-chan struct{} { return m.expiryChanged.receive() }

// NextExpiry returns when the first key of the state expires; 0 if none does.
func (m *Machine) NextExpiry() logtime.Time {
	view := m.View()
	defer view.Release()
	return view.NextExpiry()
}

// notifier tells any number of goroutines about an event. The zero notifier is ready to use.
type notifier struct {
	// mu guards ch.
	mu sync.Mutex
	ch chan struct{} // nil without receivers
}

// receive returns a channel that the next notify closes.
func (n *notifier) receive() <-chan struct{} {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.ch == nil {
		n.ch = make(chan struct{})
	}
	return n.ch
}

func (n *notifier) notify() {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.ch != nil {
		close(n.ch)
		n.ch = nil
	}
}

// Expired returns how many keys this node has deleted as the leader because their time was over.
func (m *Machine) Expired() uint64 { return m.expired.Load() }
