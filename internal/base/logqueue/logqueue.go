// Package logqueue keeps a stalled log from holding up the code that logs.
package logqueue

import (
	"io"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"
)

const (
	// LinesMax bounds the lines that wait to be written. They have a few hundred bytes each.
	LinesMax = 4096
	// FlushMax is how long a program that ends waits until they are written.
	FlushMax = 5 * time.Second
)

// Queue writes lines on a goroutine of its own, and drops lines when too many wait.
type Queue struct {
	out io.Writer
	// direct writes to out without the queue, so only the goroutine may use it.
	direct                *slog.Logger
	last                  func(*slog.Logger)
	reopenFile, closeFile func()

	lines   chan []byte
	dropped atomic.Int64
	reopen  chan struct{}
	closing chan struct{}
	closed  chan struct{}
}

// New starts a queue. It must be closed.
func New(out io.Writer, direct *slog.Logger, reopenFile, closeFile func()) *Queue {
	l := &Queue{
		out: out, direct: direct, reopenFile: reopenFile, closeFile: closeFile, lines: make(chan []byte, LinesMax),
		reopen: make(chan struct{}, 1), closing: make(chan struct{}), closed: make(chan struct{}),
	}
	go l.run()
	return l
}

// Write implements io.Writer for one line. It never waits.
func (l *Queue) Write(line []byte) (int, error) {
	select {
	case l.lines <- slices.Clone(line):
	default:
		l.dropped.Add(1)
	}
	return len(line), nil
}

func (l *Queue) run() {
	defer close(l.closed)
	defer l.closeFile()
	for {
		select {
		case line := <-l.lines:
			l.write(line)
		case <-l.reopen:
			l.reopenFile()
		case <-l.closing:
			for range len(l.lines) { // not the lines that are logged from now on
				l.write(<-l.lines)
			}
			l.reportDropped()
			if l.last != nil {
				l.last(l.direct)
			}
			return
		}
	}
}

func (l *Queue) write(line []byte) {
	_, _ = l.out.Write(line) // there is no other place to report it
	if len(l.lines) == 0 {
		l.reportDropped()
	}
}

func (l *Queue) reportDropped() {
	if dropped := l.dropped.Swap(0); dropped > 0 {
		l.direct.Error("log lines dropped because the log could not be written", "count", dropped)
	}
}

// Rotate opens the file again, which logrotate may have renamed.
func (l *Queue) Rotate() {
	select {
	case l.reopen <- struct{}{}:
	default: // it is about to
	}
}

// Close writes the lines that wait, unless that takes longer than FlushMax.
func (l *Queue) Close(last func(*slog.Logger)) {
	l.last = last
	close(l.closing)
	select {
	case <-l.closed:
	case <-time.After(FlushMax):
	}
}
