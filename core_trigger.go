package quorate

import (
	"errors"
	"fmt"
	"maps"
	"slices"
)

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

type restoreFunc struct {
	name string
	run  func(*Tx) error
}

// restoreCalls implements the hook RestoreCalls.
func restoreCalls(s *Service) (calls []Call) {
	for _, value := range s.describe().Extensions {
		if f, ok := value.(restoreFunc); ok {
			op := functionOperation(s, f.run)
			op.name = f.name
			calls = append(calls, Call{Name: op.name, op: op})
		}
	}
	return calls
}
