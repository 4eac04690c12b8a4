package respapi

import (
	"context"
	"errors"
	"math"
	"os"
	"time"
)

// earlyBytesMax bounds what a client may send while one of its commands is blocked. The end of a connection
// arrives after all of its input, so a server that stopped reading would not see it.
const earlyBytesMax = 8 << 20

// inputWatch reads a connection while its goroutine cannot: while a command is blocked, to see the end of the
// connection, and while a write stalls. The connReader returns the input later.
type inputWatch struct {
	reader *connReader
	// gone is done when the connection has ended. As in Redis, that includes a client that closed only its half.
	gone context.Context
	// full is done when there is no memory for more input. The end is no longer seen then.
	full context.Context
	// arrived is done after the first input.
	arrived context.Context
	stopped context.Context

	markGone, markFull, markArrived, markStopped func()
	done                                         chan struct{}
}

// watch starts the inputWatch of a blocked command. It must be stopped.
func (a *connReader) watch() *inputWatch {
	a.mu.Lock()
	return a.startWatch(func(w *inputWatch) error { return w.keep(earlyBytesMax) })
}

// startWatch runs read in a goroutine, to which the caller hands over mu.
func (a *connReader) startWatch(read func(*inputWatch) error) *inputWatch {
	w := &inputWatch{reader: a, done: make(chan struct{})}
	w.gone, w.markGone = context.WithCancel(context.Background())
	w.full, w.markFull = context.WithCancel(context.Background())
	w.arrived, w.markArrived = context.WithCancel(context.Background())
	w.stopped, w.markStopped = context.WithCancel(context.Background())
	a.setDeadline(time.Time{})
	go w.run(read)
	return w
}

func (w *inputWatch) run(read func(*inputWatch) error) {
	a := w.reader
	defer close(w.done)
	defer a.mu.Unlock()
	interrupted := make(chan struct{})
	disarm := context.AfterFunc(w.stopped, func() {
		_ = a.net.SetReadDeadline(time.Unix(1, 0)) // it ends the read
		close(interrupted)
	})
	if err := read(w); err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
		w.markGone()
	}
	if !disarm() {
		<-interrupted
	}
	a.setDeadline(time.Time{})
	a.early.read(nil, a.memory) // it frees a chunk without input
}

// keep keeps the input, up to a number of bytes.
func (w *inputWatch) keep(bytesMax int) error {
	a := w.reader
	for {
		chunk := a.early.reserve(a.memory, bytesMax)
		if chunk == nil {
			w.markFull()
			return nil
		}
		n, err := a.net.Read((*chunk)[len(*chunk):cap(*chunk)])
		*chunk = (*chunk)[:len(*chunk)+n]
		if n > 0 {
			a.watchedBytes.Add(int64(n))
			w.markArrived()
		}
		if err == nil {
			continue
		}
		return err
	}
}

// keepAll keeps as much input as the memory of the client holds.
func (w *inputWatch) keepAll() error { return w.keep(math.MaxInt) }

// skipAll skips all calls, also those that were kept.
func (w *inputWatch) skipAll() error {
	for {
		if err := w.reader.skip(); err != nil {
			return err
		}
	}
}

// closed reports whether the connection has ended. It also asks the kernel, because the goroutine may not have
// run since.
func (w *inputWatch) closed() bool { return w.gone.Err() != nil || socketClosed(w.reader.socket) }

// stop ends the watch.
func (w *inputWatch) stop() {
	w.markStopped()
	<-w.done
}
