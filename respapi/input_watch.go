package respapi

import (
	"context"
	"errors"
	"os"
	"time"
)

const (
	// earlyBytesMax bounds what a client may send while one of its commands is blocked. The end of a connection
	// arrives after all of its input, so a server that stopped reading would not see it.
	earlyBytesMax = 8 << 20
	// earlyBytesMin is the first buffer for that input. It holds a few PING commands.
	earlyBytesMin = 64
)

// inputWatch reads a connection while a command is blocked, to see its end. The connReader returns the input later.
type inputWatch struct {
	reader *connReader
	// gone is done when the connection has ended. As in Redis, that includes a client that closed only its half.
	gone context.Context
	// full is done when there is no memory for more input. The end is no longer seen then.
	full     context.Context
	markFull func()
	done     chan struct{}
	// arrived is done after the first input.
	arrived     context.Context
	markArrived func()
}

// watch starts an inputWatch. The connReader must not be used until its stop has returned.
func (a *connReader) watch() *inputWatch {
	gone, markGone := context.WithCancel(context.Background())
	w := &inputWatch{reader: a, gone: gone, done: make(chan struct{})}
	w.full, w.markFull = context.WithCancel(context.Background())
	w.arrived, w.markArrived = context.WithCancel(context.Background())
	a.setDeadline(time.Time{})
	go w.run(markGone)
	return w
}

func (w *inputWatch) run(markGone func()) {
	defer close(w.done)
	a := w.reader
	for a.reserveEarly() {
		n, err := a.net.Read(a.early[len(a.early):cap(a.early)])
		a.early = a.early[:len(a.early)+n]
		if n > 0 {
			w.markArrived()
		}
		if err == nil {
			continue
		}
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			markGone()
		}
		return
	}
	w.markFull()
}

// closed reports whether the connection has ended. It also asks the kernel, because the goroutine may not have
// run since.
func (w *inputWatch) closed() bool { return w.gone.Err() != nil || socketClosed(w.reader.socket) }

// stop ends the watch.
func (w *inputWatch) stop() {
	a := w.reader
	a.setDeadline(time.Unix(1, 0)) // it ends the read
	<-w.done
	a.setDeadline(time.Time{})
	a.partial.Store(false) // a call that has begun to arrive gets a new deadline
	if len(a.early) == 0 {
		a.releaseEarly()
	}
}

// reserveEarly makes space for at least one more byte in early, or returns false.
func (a *connReader) reserveEarly() bool {
	if len(a.early) < cap(a.early) {
		return true
	}
	size := min(max(earlyBytesMin, 2*len(a.early)), earlyBytesMax)
	if size == len(a.early) || !a.memory.Grow(size) {
		return false
	}
	a.memory.Shrink(a.earlyHeld)
	a.early, a.earlyHeld = append(make([]byte, 0, size), a.early...), size
	return true
}

func (a *connReader) releaseEarly() {
	a.memory.Shrink(a.earlyHeld)
	a.early, a.earlyHeld = nil, 0
}
