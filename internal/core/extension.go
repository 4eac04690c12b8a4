package core

import (
	"fmt"
	"slices"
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
