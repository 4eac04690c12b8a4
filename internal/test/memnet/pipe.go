package memnet

import (
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"time"
)

// bufferBytesMax is the buffer of one direction, about as large as that of a kernel for a
// connection on a local network. A write waits when it is full.
const bufferBytesMax = 256 << 10

// delayedBytesMax is the buffer of a direction with a delay. A kernel lets it grow that far to keep a long link busy.
const delayedBytesMax = 4 << 20

// pipe is one direction of a connection.
type pipe struct {
	way direction
	// source and target are the hosts at its ends. One is nil if Network.Listen made the listener.
	source, target *Host

	mu sync.Mutex
	// changed is broadcast at every change of the fields below.
	changed *sync.Cond
	buffer  []byte
	// flights holds the bytes at the end of buffer that are still in flight, in order.
	flights []flight
	// inFlight counts the bytes of flights.
	inFlight int
	// delay returns the delay of the next write; nil means none.
	delay func() time.Duration
	// turn limits the bandwidth. nextTurn wakes a writer that has used up its turn.
	turn     turn
	nextTurn deadline
	// writeBytesMax is the size of the largest write that arrives; 0 means any.
	writeBytesMax int
	// arrival is when the newest bytes arrive. Later writes do not arrive earlier.
	arrival time.Time
	// cut is true while the direction is cut: neither end sees what the other one does.
	cut bool
	// hostOff is true if one of the hosts was powered off; sourceOff and targetOff say which. It
	// sees a broken connection, and the other one sees nothing.
	hostOff, sourceOff, targetOff bool
	// writerClosed and readerClosed say which end is closed.
	writerClosed, readerClosed bool
	// broken is true if the connection was reset.
	broken bool
	// readBy and writeBy are the deadlines of the two ends.
	readBy, writeBy deadline
}

// flight is one write in flight.
type flight struct {
	bytes   int
	arrival time.Time
}

func newPipe(way direction, source, target *Host, delay func() time.Duration) *pipe {
	p := &pipe{way: way, source: source, target: target, delay: delay}
	p.changed = sync.NewCond(&p.mu)
	return p
}

// read reads bytes, and waits for some.
func (p *pipe) read(into []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for {
		p.land()
		landed := len(p.buffer) - p.inFlight
		switch {
		case p.readerClosed:
			return 0, net.ErrClosed
		case p.broken || p.targetOff:
			return 0, syscall.ECONNRESET
		case p.readBy.passed():
			return 0, os.ErrDeadlineExceeded
		case len(into) == 0:
			return 0, nil
		case p.cut:
		case landed > 0:
			n := copy(into, p.buffer[:landed])
			p.buffer = p.buffer[n:]
			p.changed.Broadcast()
			return n, nil
		case p.writerClosed && !p.hostOff && p.inFlight == 0 && !p.arrival.After(time.Now()):
			return 0, io.EOF
		}
		p.changed.Wait()
	}
}

// land removes the flights that have arrived.
func (p *pipe) land() {
	now := time.Now()
	for len(p.flights) > 0 && !p.flights[0].arrival.After(now) {
		if p.writeBytesMax > 0 && p.flights[0].bytes > p.writeBytesMax {
			return
		}
		p.inFlight -= p.flights[0].bytes
		p.flights = p.flights[1:]
	}
}

// depart returns when bytes written now arrive, and wakes the reader then.
func (p *pipe) depart(bytes int) time.Time {
	now := time.Now()
	arrival := now.Add(p.turn.send(bytes))
	if p.delay != nil {
		arrival = arrival.Add(p.delay())
	}
	if arrival.Before(p.arrival) {
		arrival = p.arrival
	}
	p.arrival = arrival
	if wait := arrival.Sub(now); wait > 0 {
		time.AfterFunc(wait, func() { p.change(func() {}) })
	}
	return arrival
}

// room returns how many bytes can be written now. Those that wait for the reader never get more than bufferBytesMax.
func (p *pipe) room() int {
	if p.delay == nil || p.cut {
		return bufferBytesMax - len(p.buffer)
	}
	p.land()
	if len(p.buffer)-p.inFlight >= bufferBytesMax {
		return 0
	}
	return delayedBytesMax - len(p.buffer)
}

// write writes bytes. If wait is false, it writes only those for which there is room.
func (p *pipe) write(from []byte, wait bool) (written int, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for {
		switch room := min(p.room(), p.turn.room()); {
		case p.writerClosed:
			return written, net.ErrClosed
		case p.broken || p.sourceOff:
			return written, syscall.ECONNRESET
		case p.readerClosed && !p.cut && !p.hostOff:
			return written, syscall.EPIPE
		case p.writeBy.passed():
			return written, os.ErrDeadlineExceeded
		case len(from) == 0:
			return written, nil
		case room > 0:
			n := min(room, len(from))
			p.buffer = append(p.buffer, from[:n]...)
			from, written = from[n:], written+n
			p.flights = append(p.flights, flight{n, p.depart(n)})
			p.inFlight += n
			p.changed.Broadcast()
			continue
		case !wait:
			return written, nil
		case p.turn.room() <= 0:
			p.nextTurn.set(p.turn.end, func() { p.change(func() {}) })
			if p.nextTurn.passed() {
				continue
			}
		}
		p.changed.Wait()
	}
}

// closeWriter closes the writing end. The reader sees it with the delay of a write.
func (p *pipe) closeWriter() {
	p.change(func() {
		if !p.writerClosed {
			p.writerClosed = true
			p.depart(0)
		}
		p.writeBy.set(time.Time{}, nil)
	})
}

// closeReader closes the reading end.
func (p *pipe) closeReader() {
	p.change(func() { p.readerClosed = true; p.readBy.set(time.Time{}, nil) })
}

// change calls do with the lock held, and wakes all waiting goroutines.
func (p *pipe) change(do func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	do()
	p.changed.Broadcast()
}

// setCut cuts or heals the direction.
func (p *pipe) setCut(cut bool) { p.change(func() { p.cut = cut }) }

// reset breaks the connection.
func (p *pipe) reset() {
	p.change(func() { p.broken, p.buffer, p.flights, p.inFlight = true, nil, nil, 0 })
}

// powerOff breaks the ends of the pipe that are at h.
func (p *pipe) powerOff(h *Host) {
	p.change(func() {
		p.sourceOff = p.sourceOff || p.source == h
		p.targetOff = p.targetOff || p.target == h
		p.hostOff = p.hostOff || p.sourceOff || p.targetOff
	})
}

// isHostOff reports whether one of the hosts was powered off.
func (p *pipe) isHostOff() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.hostOff
}

// done reports whether both ends are closed.
func (p *pipe) done() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.writerClosed && p.readerClosed
}

// deadline is the time after which an operation fails.
type deadline struct {
	at    time.Time
	timer *time.Timer
}

// passed reports whether the deadline has passed.
func (d *deadline) passed() bool { return !d.at.IsZero() && !time.Now().Before(d.at) }

// set changes the deadline. wake is called when it passes.
func (d *deadline) set(at time.Time, wake func()) {
	if d.timer != nil {
		d.timer.Stop()
		d.timer = nil
	}
	d.at = at
	if wait := time.Until(at); !at.IsZero() && wait > 0 {
		d.timer = time.AfterFunc(wait, wake)
	}
}
