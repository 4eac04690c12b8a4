package core

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/quorate/quorate/values"
)

// Extension is a part that one package of the library lists in a service, and another finds in ServiceInfo.Extensions.
type Extension struct {
	// Name is unique in a service, and appears in the errors of Define.
	Name  string
	Value any
	// RunsIn is set if Value is code of the user. It names the operation of the library that runs this code.
	RunsIn string
}

func (e *Extension) addTo(s *Service) error {
	i := slices.IndexFunc(s.extensions, func(other *Extension) bool { return other.Name == e.Name })
	if i < 0 {
		s.extensions = append(s.extensions, e)
		s.info.Extensions = append(s.info.Extensions, e.Value)
	} else if s.extensions[i] != e {
		return fmt.Errorf("two parts are called %s: rename one", e.Name)
	}
	return nil
}

// extendOperations marks the operations that run user code of an extension.
func (s *Service) extendOperations() error {
	for _, e := range s.extensions {
		if e.RunsIn == "" {
			continue
		}
		i := slices.IndexFunc(s.operations, func(op Operation) bool { return op.name == e.RunsIn })
		if i < 0 {
			return fmt.Errorf("%s needs the operation %s: list the service that has it", e.Name, e.RunsIn)
		}
		s.operations[i].info.UserCode |= InBody
	}
	return nil
}

// Trigger is the part of quorate.Trigger.
type Trigger struct {
	Name string
	Run  func(*Handle) (values.Value, error)
	// Upkeep is as for Operation.MarkUpkeep.
	Upkeep bool
	// schedule takes the place of Run in the trigger of a schedule.
	schedule *Schedule
}

func (t *Trigger) addTo(s *Service) error {
	if t.Name == "" || t.Run == nil && t.schedule == nil {
		return errors.New("quorate.Trigger needs a name and a function")
	}
	if other := s.triggers[t.Name]; other != nil && other != t {
		return fmt.Errorf("two triggers or schedules are called %q: rename one%s", t.Name, s.owners(other, t, func(in *Service) any { return in.triggers[t.Name] }))
	}
	s.triggers[t.Name] = t
	return nil
}

// Triggers returns a command for each trigger of the service. The command of a schedule has a new ScheduleMemory.
func (s *Service) Triggers() (commands []*Operation) {
	for _, name := range slices.Sorted(maps.Keys(s.triggers)) {
		t, kind := s.triggers[name], "trigger"
		var memory *ScheduleMemory
		if t.schedule != nil {
			memory = &ScheduleMemory{schedule: t.schedule, waiting: make(map[uint64]waitingRow)}
			t, kind = &Trigger{Run: memory.runOnce}, ScheduleKind
		}
		op := Function(s, kind+" "+name, t.run)
		op.upkeep = t.Upkeep
		op.info.Trigger, op.info.Schedule = name, memory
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
