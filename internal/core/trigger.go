package core

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/quorate/quorate/values"
)

// Trigger is the part of quorate.Trigger.
type Trigger struct {
	Name string
	Run  func(*Handle) (values.Value, error)
	// Upkeep is as for Operation.MarkUpkeep.
	Upkeep bool
}

func (t *Trigger) addTo(s *Service) error {
	if t.Name == "" || t.Run == nil {
		return errors.New("quorate.Trigger needs a name and a function")
	}
	if other := s.triggers[t.Name]; other != nil && other != t {
		return fmt.Errorf("two triggers are called %q: rename one", t.Name)
	}
	s.triggers[t.Name] = t
	return nil
}

// Triggers returns a command for each trigger of the service.
func (s *Service) Triggers() (commands []*Operation) {
	for _, name := range slices.Sorted(maps.Keys(s.triggers)) {
		op := Function(s, "trigger "+name, s.triggers[name].Run)
		op.upkeep = s.triggers[name].Upkeep
		commands = append(commands, op)
	}
	return commands
}

// restoreFunc is the value of the Extension that OnRestore returns.
type restoreFunc struct {
	name string
	run  func(*Handle) (values.Value, error)
}

// OnRestore returns the part of quorate.OnRestore.
func OnRestore(name string, run func(*Handle) (values.Value, error)) Part {
	if name == "" || run == nil {
		panic("quorate.OnRestore needs a name and a function")
	}
	name = "on restore " + name
	return &Extension{Name: name, Value: restoreFunc{name, run}}
}

// RestoreFuncs returns a command for each function of OnRestore.
func (s *Service) RestoreFuncs() (commands []*Operation) {
	for _, value := range s.Info().Extensions {
		if f, ok := value.(restoreFunc); ok {
			commands = append(commands, Function(s, f.name, f.run))
		}
	}
	return commands
}
