package quorate

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/engine"
	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/internal/types/index"
)

func (s *Service) define(parts []Part) error {
	if s.name == "" {
		return errors.New("a service needs a name")
	}
	for _, part := range parts {
		if err := part.addTo(s); err != nil {
			return err
		}
	}
	if err := s.extendOperations(); err != nil {
		return err
	}
	if err := txnOperation(s).addTo(s); err != nil {
		return err
	}
	if err := s.joinChains(); err != nil {
		return err
	}
	isWatch := func(op Operation) bool { return op.watch != nil }
	watches := slices.DeleteFunc(slices.Clone(s.operations), func(op Operation) bool { return !isWatch(op) })
	s.operations = slices.DeleteFunc(s.operations, isWatch)
	s.callable, s.operations = len(s.operations), append(s.operations, watches...)
	for _, table := range s.tables {
		if err := table.checkIndexesListed(s); err != nil {
			return err
		}
	}
	for i := range s.operations {
		op := &s.operations[i]
		op.service = s
		s.info.OwnResults = s.info.OwnResults || op.info.Signature.OwnResult != nil
		s.byName[op.name], s.byType[op.kind] = op, op
	}
	for _, name := range slices.Sorted(maps.Keys(s.indexes)) {
		s.info.Indexes = append(s.info.Indexes, index.ID{Table: s.indexes[name].Table, Name: name})
	}
	s.findDatabases()
	s.findReferrers()
	return nil
}

// noService describes a nil service.
var noService engine.ServiceInfo

// describe implements the hook Describe.
func (s *Service) describe() *engine.ServiceInfo {
	if s == nil {
		return &noService
	}
	return &s.info
}

// watches returns the operations that publish tables.
func (s *Service) watches() []Operation { return s.operations[s.callable:] }

// addTo adds all parts of a service except TXN, which each service has for itself. A part that both
// services have, such as that of a third package that they use, is added once.
func (s *Service) addTo(outer *Service) error {
	outer.sizeLimit = max(outer.sizeLimit, s.sizeLimit)
	for _, info := range s.indexes {
		if err := info.addTo(outer); err != nil {
			return err
		}
	}
	for _, info := range s.tables {
		if err := info.addTo(outer); err != nil {
			return err
		}
	}
	for _, m := range s.retired {
		if err := m.addTo(outer); err != nil {
			return err
		}
	}
	for _, t := range s.triggers {
		if err := t.addTo(outer); err != nil {
			return err
		}
	}
	for _, e := range s.extensions {
		if err := e.addTo(outer); err != nil {
			return err
		}
	}
	for i := range s.operations {
		if op := &s.operations[i]; op.name != args.TxnName {
			if err := op.addTo(outer); err != nil {
				return err
			}
		}
	}
	return nil
}

func (o Operation) addTo(s *Service) error {
	if err := o.validate(); err != nil {
		return err
	}
	if o.watch != nil {
		if err := o.watch.table.addTo(s); err != nil {
			return err
		}
	}
	if slices.ContainsFunc(s.operations, o.yieldsTo) {
		return nil
	}
	s.operations = slices.DeleteFunc(s.operations, func(other Operation) bool { return other.yieldsTo(o) })
	for i := range s.operations {
		other := &s.operations[i]
		switch same := other.kind == o.kind && other.info.WatchedTable == o.info.WatchedTable; {
		case same && other.name == o.name && (o.service != nil || other.service != nil):
			return nil // one of them is from another service
		case same && other.name == o.name:
			return fmt.Errorf("operation %s is listed twice: remove one", o.name)
		case other.name == o.name:
			return fmt.Errorf("two operations are called %s: %s and %s; rename one", o.name, other.kind, o.kind)
		case same && o.watch != nil:
			return fmt.Errorf("table %s is published as %s and as %s: remove one", o.info.WatchedTable, other.name, o.name)
		case same:
			return fmt.Errorf("%s is operation %s and operation %s: define a separate type for one of them", o.kind, other.name, o.name)
		}
	}
	if o.name == args.TxnName { // it is the last, and can run all others
		o.info.UserCode = s.userCode()
	}
	s.operations = append(s.operations, o)
	return nil
}

// yieldsTo reports whether another operation replaces this one. A command line does not tell dashes from underscores.
func (o Operation) yieldsTo(other Operation) bool {
	return o.info.Yields && !other.info.Yields && o.name == strings.ReplaceAll(other.name, "-", "_")
}
