package sim_test

import (
	"context"
	"fmt"
	"log/slog"
	"runtime"
	"strings"
	"time"
)

// finding is a failed check.
type finding struct {
	check   string
	message string
	at      time.Duration
}

func (v finding) String() string {
	return fmt.Sprintf("check: %s, at %v: %s", v.check, v.at, v.message)
}

// findingsMax bounds the findings of one run.
const findingsMax = 20

// stacksBytesMax bounds the goroutine dump of a failed run.
const stacksBytesMax = 8 << 20

// fail records a failed check and ends the run. A product plan keeps only its first finding, which causes the later ones.
func (w *simulation) fail(check, format string, args ...any) {
	if w.plan.Product == nil || !w.stopped.Load() {
		w.addFinding(finding{check, fmt.Sprintf(format, args...), w.now()})
	}
	w.stopped.Store(true)
	w.cancel()
}

func (w *simulation) addFinding(v finding) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.stacks == nil {
		w.stacks = make([]byte, stacksBytesMax)
		w.stacks = w.stacks[:runtime.Stack(w.stacks, true)]
	}
	if len(w.failed) < findingsMax {
		w.failed = append(w.failed, v)
	}
	fmt.Fprintln(w.events, v)
}

// findings returns the checks that have failed so far.
func (w *simulation) findings() []finding {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.failed
}

// logEvent adds a line to the event log.
func (w *simulation) logEvent(format string, args ...any) {
	line := fmt.Sprintf("%v %s\n", w.now(), fmt.Sprintf(format, args...))
	w.mu.Lock()
	defer w.mu.Unlock()
	w.events.WriteString(line)
}

// eventLog returns one line for each event so far.
func (w *simulation) eventLog() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.events.String()
}

// countEvents counts the recent events that contain a text.
func (w *simulation) countEvents(recent time.Duration, text string) (count int) {
	for line := range strings.Lines(w.eventLog()) {
		if stamp, event, _ := strings.Cut(line, " "); strings.Contains(event, text) {
			if at, err := time.ParseDuration(stamp); err == nil && at >= w.now()-recent {
				count++
			}
		}
	}
	return count
}

// statuses describes the state of every node.
func (w *simulation) statuses() (lines []string) {
	for _, p := range w.machines {
		l := p.running()
		if l == nil {
			lines = append(lines, fmt.Sprintf("n%d is down (%s)", p.index, p.out))
			continue
		}
		s := l.status()
		lines = append(lines, fmt.Sprintf("n%d %s of term %d, applied %d %s, commit %d, log %d..%d, snapshot %d",
			p.index, s.Role, s.Term, s.AppliedIndex, s.StateHash, s.CommitIndex, s.FirstIndex, s.LastIndex, s.SnapshotIndex))
	}
	return lines
}

// eventLogHandler is a slog.Handler that writes to the event log.
type eventLogHandler struct {
	sim  *simulation
	host string
}

func (j eventLogHandler) Enabled(_ context.Context, level slog.Level) bool {
	return level >= slog.LevelInfo || j.sim.plan.Product != nil
}

func (j eventLogHandler) Handle(_ context.Context, r slog.Record) error {
	j.sim.logged.LoadOrStore(r.Message, nil)
	if r.Level < slog.LevelInfo {
		return nil
	}
	var line strings.Builder
	r.Attrs(func(a slog.Attr) bool { fmt.Fprintf(&line, " %s", a); return true })
	j.sim.logEvent("%s: %s%s", j.host, r.Message, line.String())
	if j.sim.onLog != nil {
		j.sim.onLog(r)
	}
	return nil
}

func (j eventLogHandler) WithAttrs([]slog.Attr) slog.Handler { return j }

func (j eventLogHandler) WithGroup(string) slog.Handler { return j }
