package quorate

import (
	"errors"
	"fmt"
	"maps"
	"slices"
)

// Trigger returns a part of a service whose function the leader runs as a transaction, without a caller: once when it
// becomes leader, and again whenever a row or range that the last run read changes, even if that run made the change. To
// also run at a given time, the function returns BlockedUntil, which undoes the writes of that run.
//
// A trigger has full rights, is subject to the limits of a command, and usually runs in the log entry of the
// write that wakes it. It must not write when it has nothing to do. One that keeps waking itself has a backlog:
// while callers write, the leader pauses between its runs, so that it takes about an eighth of the time.
//
// A panic or an error other than Blocked undoes the writes of the run. The function then runs again after a second, or
// after a minute if it has exceeded the time limit of a command. Writes do not wake it meanwhile, but a new leader runs it
// immediately. Until a run succeeds, the status, the metrics and the leader's log report the failure.
func Trigger(name string, fn func(tx *Tx) error) Part { return &trigger{name: name, fn: fn} }

type trigger struct {
	name   string
	fn     func(*Tx) error
	upkeep bool // see bridge.Upkeep
}

func (t *trigger) addTo(s *Service) error {
	if t.name == "" || t.fn == nil {
		return errors.New("quorate.Trigger needs a name and a function")
	}
	if other := s.triggers[t.name]; other != nil && other != t {
		return fmt.Errorf("two triggers are called %q: rename one", t.name)
	}
	s.triggers[t.name] = t
	return nil
}

// triggerCalls implements the hook Triggers.
func triggerCalls(s *Service) (calls []Call) {
	for _, name := range slices.Sorted(maps.Keys(s.triggers)) {
		op := functionOperation(s, s.triggers[name].fn)
		op.name = "trigger " + name
		op.upkeep = s.triggers[name].upkeep
		calls = append(calls, Call{Name: op.name, op: op})
	}
	return calls
}
