package quorate

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/quorate/quorate/internal/engine"
	"github.com/quorate/quorate/values"
)

// Trigger is the part of quorate.Trigger.
type coreTrigger struct {
	Name string
	Run  func(*coreHandle) (values.Value, error)
	// Upkeep is as for Operation.MarkUpkeep.
	Upkeep bool
}

func (t *coreTrigger) addTo(s *coreService) error {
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
func (s *coreService) Triggers() (commands []*coreOperation) {
	for _, name := range slices.Sorted(maps.Keys(s.triggers)) {
		op := coreFunction(s, "trigger "+name, s.triggers[name].Run)
		op.upkeep = s.triggers[name].Upkeep
		commands = append(commands, op)
	}
	return commands
}

// restoreFunc is the value of the extension that OnRestore returns.
type restoreFunc struct {
	name string
	run  func(*coreHandle) (values.Value, error)
}

// OnRestore returns the part of quorate.OnRestore.
func coreOnRestore(name string, run func(*coreHandle) (values.Value, error)) corePart {
	if name == "" || run == nil {
		panic("quorate.OnRestore needs a name and a function")
	}
	name = "on restore " + name
	return coreExtend(engine.Extension{Name: name, Value: restoreFunc{name, run}})
}

// RestoreFuncs returns a command for each function of OnRestore.
func (s *coreService) RestoreFuncs() (commands []*coreOperation) {
	for _, value := range s.Info().Extensions {
		if f, ok := value.(restoreFunc); ok {
			commands = append(commands, coreFunction(s, f.name, f.run))
		}
	}
	return commands
}
