// Package progress tells how far a long task has come, in one line on a terminal or in a log.
//
// It reports by the clock and not by the bytes, so a task that hangs shows a rate of 0. Its caller decides whether
// there is a terminal.
package progress

import (
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"sync"
	"time"

	"github.com/quorate/quorate/internal/text/notation"
)

const (
	// showInterval is how often the line on a terminal changes.
	showInterval = 500 * time.Millisecond
	// logInterval is the time between two lines in a log.
	logInterval = 10 * time.Second
)

// Meter counts the bytes or keys of a task, which has one step after the other. It is safe for concurrent use. A nil
// Meter reports nothing.
type Meter struct {
	// line is nil for a Meter that logs.
	line *Line
	// stop ends the goroutine that reports, and waits for it.
	stop func()

	// mu guards the fields below, and the text of line.
	mu      sync.Mutex
	step    step
	stopped bool
}

// step is a part of a task.
type step struct {
	name  string
	began time.Time
	// done and total are bytes, unless keys is true. A total below done is unknown.
	done, total int64
	keys        bool
	// reported is done at the previous report, from the time reportedAt.
	reported   int64
	reportedAt time.Time
}

// Show returns a Meter that keeps one line on a terminal up to date, until Stop.
func Show(terminal io.Writer) *Meter {
	m := &Meter{line: &Line{Terminal: terminal}}
	m.start(showInterval, func(s step) { m.line.Show(s.String()) })
	return m
}

// Log returns a Meter that logs the current step every ten seconds, until Stop.
func Log(log *slog.Logger) *Meter {
	m := new(Meter)
	m.start(logInterval, func(s step) {
		log := log.With("bytes", s.done, "took", time.Since(s.began).Round(time.Second).String())
		if s.hasTotal() {
			log = log.With("total_bytes", s.total)
		}
		log.Info(s.name)
	})
	return m
}

// start calls report at each interval, once a step has begun.
func (m *Meter) start(interval time.Duration, report func(step)) {
	stopping := make(chan struct{})
	var reporting sync.WaitGroup
	reporting.Go(func() {
		ticker := time.NewTicker(interval)
		defer ticker.Stop()
		for {
			select {
			case <-stopping:
				return
			case <-ticker.C:
			}
			m.mu.Lock()
			if m.step.name != "" && !m.stopped {
				report(m.step)
				m.step.reported, m.step.reportedAt = m.step.done, time.Now()
			}
			m.mu.Unlock()
		}
	})
	m.stop = func() {
		close(stopping)
		reporting.Wait()
	}
}

// Stop ends the reports and erases the line. Call it before anything else is printed. Later calls do nothing.
func (m *Meter) Stop() {
	if m == nil {
		return
	}
	m.mu.Lock()
	first := !m.stopped
	m.stopped = true
	if first && m.line != nil && m.step.name != "" {
		m.line.Clear()
	}
	m.mu.Unlock()
	if first {
		m.stop()
	}
}

// Set notes that a step has processed done of total bytes; total is 0 if it is unknown. A new name begins a new
// step, which a terminal shows immediately. With a name of up to 20 characters, the line fits 80 columns.
func (m *Meter) Set(name string, done, total int64) { m.set(name, done, total, false) }

// SetKeys is Set for a step that counts keys. It is for a terminal only.
func (m *Meter) SetKeys(name string, done, total int64) { m.set(name, done, total, true) }

func (m *Meter) set(name string, done, total int64, keys bool) {
	if m == nil {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if name == m.step.name {
		m.step.done, m.step.total = done, total
		return
	}
	now := time.Now()
	m.step = step{name: name, began: now, done: done, total: total, keys: keys, reported: done, reportedAt: now}
	if m.line != nil && !m.stopped {
		m.line.Show(m.step.String())
	}
}

// Aside calls print while the line is erased, so that print can write whole lines to the terminal. The next
// report shows the line again.
func (m *Meter) Aside(print func()) {
	if m != nil {
		m.mu.Lock()
		defer m.mu.Unlock()
		if m.line != nil && m.line.width > 0 {
			m.line.Clear()
		}
	}
	print()
}

// Reader begins a step that consists of reading r, and returns a reader to use instead. The total is known if r
// is a regular file or has a Size method. A Name method of r is kept, since error messages use it.
func (m *Meter) Reader(name string, r io.Reader) io.Reader {
	if m == nil {
		return r
	}
	counted := &reader{r, counter{meter: m, name: name, total: sizeOf(r)}}
	counted.add(0)
	if file, ok := r.(named); ok {
		return struct {
			io.Reader
			named
		}{counted, file}
	}
	return counted
}

// Writer returns a writer to use instead of w. Its first write begins a step without a total.
func (m *Meter) Writer(name string, w io.Writer) io.Writer {
	if m == nil {
		return w
	}
	return &writer{w, counter{meter: m, name: name}}
}

type named interface{ Name() string }

// sizeOf returns the size of what r reads, 0 if it is unknown.
func sizeOf(r io.Reader) int64 {
	switch r := r.(type) {
	case interface{ Size() int64 }:
		return r.Size()
	case interface{ Stat() (fs.FileInfo, error) }:
		if info, err := r.Stat(); err == nil && info.Mode().IsRegular() {
			return info.Size()
		}
	}
	return 0
}

// counter adds up the bytes of one reader or writer.
type counter struct {
	meter       *Meter
	name        string
	done, total int64
}

func (c *counter) add(n int) {
	c.done += int64(n)
	c.meter.Set(c.name, c.done, c.total)
}

type reader struct {
	r io.Reader
	counter
}

// Read implements io.Reader.
func (r *reader) Read(p []byte) (int, error) {
	n, err := r.r.Read(p)
	r.add(n)
	return n, err
}

type writer struct {
	w io.Writer
	counter
}

// Write implements io.Writer.
func (w *writer) Write(p []byte) (int, error) {
	n, err := w.w.Write(p)
	w.add(n)
	return n, err
}

// hasTotal is false also once the total is exceeded, as by the archived log that follows a backup.
func (s step) hasTotal() bool { return s.total > 0 && s.done <= s.total }

// String returns a line such as "restoring  1.2 GB of 3.4 GB (35%)  120.0 MB/s  10s". The rate is measured since
// the previous report, and the time since the step began.
func (s step) String() string {
	text, size := s.name, notation.FormatBytes
	if s.keys {
		size = func(keys int64) string { return fmt.Sprintf("%d keys", keys) }
	}
	if s.hasTotal() {
		text += fmt.Sprintf("  %s of %s (%d%%)", size(s.done), size(s.total), s.done*100/s.total)
	} else if s.done > 0 {
		text += "  " + size(s.done)
	}
	if interval := time.Since(s.reportedAt); s.done > 0 && interval >= showInterval/10 {
		text += fmt.Sprintf("  %s/s", size(int64(float64(s.done-s.reported)/interval.Seconds())))
	}
	return text + "  " + time.Since(s.began).Truncate(time.Second).String()
}
