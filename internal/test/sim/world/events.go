package world

import (
	"context"
	"fmt"
	"log/slog"
	"runtime"
	"strings"
	"time"
)

// Finding is a failed check.
type Finding struct {
	Check   string
	Message string
	At      time.Duration
}

// String returns the line with which a failure is reported.
func (v Finding) String() string {
	return fmt.Sprintf("check: %s, at %v: %s", v.Check, v.At, v.Message)
}

// findingsMax bounds the findings of one run.
const findingsMax = 20

// stacksBytesMax bounds the goroutine dump of a failed run.
const stacksBytesMax = 8 << 20

// Fail records a failed check and ends the run. A product plan keeps only its first finding, which causes the later ones.
func (w *World) Fail(check, format string, args ...any) {
	if w.Plan.Product == nil || !w.Stopped.Load() {
		w.AddFinding(Finding{check, fmt.Sprintf(format, args...), w.Now()})
	}
	w.Stopped.Store(true)
	w.Cancel()
}

// AddFinding records a finding without ending the run. It can be called outside the bubble.
func (w *World) AddFinding(v Finding) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.Stacks == nil {
		w.Stacks = make([]byte, stacksBytesMax)
		w.Stacks = w.Stacks[:runtime.Stack(w.Stacks, true)]
	}
	if len(w.failed) < findingsMax {
		w.failed = append(w.failed, v)
	}
	fmt.Fprintln(w.events, v)
}

// Findings returns the checks that have failed so far.
func (w *World) Findings() []Finding {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.failed
}

// LogEvent adds a line to the event log.
func (w *World) LogEvent(format string, args ...any) {
	line := fmt.Sprintf("%v %s\n", w.Now(), fmt.Sprintf(format, args...))
	w.mu.Lock()
	defer w.mu.Unlock()
	w.events.WriteString(line)
}

// EventLog returns one line for each event so far.
func (w *World) EventLog() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.events.String()
}

// CountEvents counts the recent events that contain a text.
func (w *World) CountEvents(recent time.Duration, text string) (count int) {
	for line := range strings.Lines(w.EventLog()) {
		if stamp, event, _ := strings.Cut(line, " "); strings.Contains(event, text) {
			if at, err := time.ParseDuration(stamp); err == nil && at >= w.Now()-recent {
				count++
			}
		}
	}
	return count
}

// Statuses describes the state of every node.
func (w *World) Statuses() (lines []string) {
	for _, p := range w.Machines {
		l := p.Running()
		if l == nil {
			lines = append(lines, fmt.Sprintf("n%d is down (%s)", p.Index, p.out))
			continue
		}
		s := l.Status()
		lines = append(lines, fmt.Sprintf("n%d %s of term %d, applied %d %s, commit %d, log %d..%d, snapshot %d",
			p.Index, s.Role, s.Term, s.AppliedIndex, s.StateHash, s.CommitIndex, s.FirstIndex, s.LastIndex, s.SnapshotIndex))
	}
	return lines
}

// eventLogHandler is a slog.Handler that writes to the event log.
type eventLogHandler struct {
	sim  *World
	host string
}

func (j eventLogHandler) Enabled(_ context.Context, level slog.Level) bool {
	return level >= slog.LevelInfo || j.sim.Plan.Product != nil
}

func (j eventLogHandler) Handle(_ context.Context, r slog.Record) error {
	j.sim.Logged.LoadOrStore(r.Message, nil)
	if r.Level < slog.LevelInfo {
		return nil
	}
	var line strings.Builder
	r.Attrs(func(a slog.Attr) bool { fmt.Fprintf(&line, " %s", a); return true })
	j.sim.LogEvent("%s: %s%s", j.host, r.Message, line.String())
	if j.sim.OnLog != nil {
		j.sim.OnLog(r)
	}
	return nil
}

func (j eventLogHandler) WithAttrs([]slog.Attr) slog.Handler { return j }

func (j eventLogHandler) WithGroup(string) slog.Handler { return j }
