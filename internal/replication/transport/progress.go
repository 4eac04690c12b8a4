package transport

import (
	"errors"
	"sync/atomic"
	"time"
)

// A large frame can take minutes on a slow link, and pings wait behind it. Its sender cannot tell that from a dead
// link, because the buffers of the system and of proxies accept megabytes. So the receiver of a slow frame reports
// that bytes arrive, and each report extends the sender's deadlines.

const (
	// progressInterval is the time in transit from which a frame is slow, and the least time between two reports.
	// Reports then cost 360 bytes a second.
	progressInterval = 50 * time.Millisecond
	// progressID is the id of a ping or pong that reports progress.
	progressID = 1
)

var errDisconnected = errors.New("closed by this node")

// moment is a time that goroutines share. The zero value is the zero time.
type moment struct{ at atomic.Pointer[time.Time] }

func (m *moment) setNow() { m.at.Store(new(time.Now())) }

func (m *moment) get() time.Time {
	if at := m.at.Load(); at != nil {
		return *at
	}
	return time.Time{}
}

// markProgress notes that a slow frame has advanced, in either direction.
func (w *frameWriter) markProgress() {
	w.progress.setNow()
	w.counters.congested.setNow()
}

// reportProgress tells the other side that bytes of its slow frame have arrived.
func (w *frameWriter) reportProgress(as form) {
	w.markProgress()
	_ = w.append(frame{id: progressID, form: as}) // a full queue has other signs of life
}

// notePing handles a ping or pong of the other side, which may report progress.
func (w *frameWriter) notePing(f frame) {
	if f.id == progressID {
		w.markProgress()
		w.extendWriteDeadline()
	}
}

// LastProgress returns when a slow frame last advanced on the connection of a class to a member. It is zero if there is
// no connection, or if every frame has passed quickly.
func (t *Transport) LastProgress(to Member, class Class) time.Time {
	if o := t.established(route{to, class}); o != nil {
		return o.writer.progress.get()
	}
	return time.Time{}
}

// LastCongestion returns when a slow frame last advanced on any connection. Other frames then queue on the link.
func (t *Transport) LastCongestion() time.Time { return t.counters.congested.get() }

// Ping sends a ping on the connection of a class to a member, unless the previous one is unanswered. It does not wait, and
// returns the result of the previous ping: that it was answered, or else how long it has waited. Progress of the frames before
// the ping counts as an answer. Both results are zero for the first ping of a connection, which may still be dialing, and
// if there is no connection.
func (t *Transport) Ping(to Member, class Class) (answered bool, waited time.Duration) {
	t.mu.Lock()
	o := t.outgoing[route{to, class}]
	t.mu.Unlock()
	if o == nil {
		return false, 0
	}
	previous := o.pinged.get()
	answered = o.advanced.Swap(false) || o.writer.progress.get().After(previous)
	if !answered && !previous.IsZero() {
		return false, time.Since(previous)
	}
	o.pinged.setNow()
	_ = o.writer.ping() // it fails only on a connection that has ended
	return !previous.IsZero(), 0
}

// Disconnect closes the connection of a class to a member, if there is one. Its queued frames are dropped, and its
// outstanding calls fail.
func (t *Transport) Disconnect(to Member, class Class) {
	if o := t.established(route{to, class}); o != nil {
		o.writer.close(errDisconnected)
	}
}

// Disconnected returns a channel that is closed when the connection of a class to a member ends; nil if none is up.
func (t *Transport) Disconnected(to Member, class Class) <-chan struct{} {
	if o := t.established(route{to, class}); o != nil {
		return o.writer.closed
	}
	return nil
}

// established returns the connection of a route, or nil if there is none or it is still being dialed.
func (t *Transport) established(route route) *outgoing {
	t.mu.Lock()
	o := t.outgoing[route]
	t.mu.Unlock()
	if o == nil {
		return nil
	}
	select {
	case <-o.ready:
		return o
	default:
		return nil
	}
}
