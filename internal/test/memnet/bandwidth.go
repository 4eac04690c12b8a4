package memnet

import (
	"sync"
	"time"
)

const (
	// pieceTime is how long one connection occupies a limited link before the next connection has its turn.
	pieceTime = 5 * time.Millisecond
	// pieceBytesMin is the payload of an Ethernet packet.
	pieceBytesMin = 1460
)

// adapter connects the hosts of one name to the network.
type adapter struct{ up, down wire }

// wire is one direction of an adapter. Its connections take turns, so a small message does not wait for the whole of a
// large message on another connection.
type wire struct {
	// mu guards the fields below. No other lock is taken while it is held.
	mu sync.Mutex
	// rate is in bytes a second; 0 means unlimited.
	rate int64
	// carried counts all bytes so far, and free is when the last of them has passed.
	carried int64
	free    time.Time
}

// adapterOf returns the adapter of a host. The caller holds mu.
func (n *Network) adapterOf(host string) *adapter {
	if n.adapters[host] == nil {
		n.adapters[host] = new(adapter)
	}
	return n.adapters[host]
}

// LimitBandwidth limits the bytes a second that a host sends, and that it receives, over all its connections together.
// A rate of 0 removes the limit.
func (n *Network) LimitBandwidth(host string, rate int64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	a := n.adapterOf(host)
	a.up.setRate(rate)
	a.down.setRate(rate)
}

// Traffic returns how many bytes a host has written to all its connections, and how many were written to it.
func (n *Network) Traffic(host string) (sent, received int64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	a := n.adapterOf(host)
	return a.up.total(), a.down.total()
}

func (w *wire) setRate(rate int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.rate = rate
}

func (w *wire) total() int64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.carried
}

// pieceBytes returns how many bytes a connection may send in one turn.
func (w *wire) pieceBytes() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.rate == 0 {
		return delayedBytesMax
	}
	return max(pieceBytesMin, int(w.rate/int64(time.Second/pieceTime)))
}

// carry queues bytes, and returns how long it takes until they have passed.
func (w *wire) carry(bytes int) time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.carried += int64(bytes)
	if w.rate == 0 {
		return 0
	}
	wait := max(time.Until(w.free), 0) + time.Duration(int64(bytes)*int64(time.Second)/w.rate)
	w.free = time.Now().Add(wait)
	return wait
}

// turn is the share that one pipe has of the wires at its ends. It is guarded by the lock of that pipe.
type turn struct {
	up, down *wire
	// queued counts the bytes of this turn, which have all passed at end.
	queued int
	end    time.Time
}

// room returns how many bytes the pipe may queue now.
func (t *turn) room() int {
	if !time.Now().Before(t.end) {
		t.queued = 0
	}
	return min(t.up.pieceBytes(), t.down.pieceBytes()) - t.queued
}

// send queues bytes, and returns how long it takes until they have passed both wires.
func (t *turn) send(bytes int) time.Duration {
	wait := max(t.up.carry(bytes), t.down.carry(bytes))
	t.queued += bytes
	t.end = time.Now().Add(wait)
	return wait
}
