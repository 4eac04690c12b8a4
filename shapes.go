package quorate

import (
	"fmt"
	"reflect"

	"github.com/quorate/quorate/internal/args"
	"github.com/quorate/quorate/internal/shape"
)

// shape returns the shapes of a table and of the versions that it can convert.
func (t *tableInfo) shape() shape.Table {
	if t.rowType == nil {
		return shape.Table{}
	}
	s := shape.Table{Version: t.version, Key: shape.OfKey(t.keyType), Row: shape.Of(t.rowType)}
	if t.previous != nil {
		s.Older = t.previous.shape().Rows()
	}
	return s
}

// schemaOf implements engine.Hooks.Schema.
func schemaOf(s *Service) *shape.Schema {
	declared := &shape.Schema{
		Tables: make(map[string]shape.Table), Indexes: make(map[string]shape.Index), Operations: make(map[string]shape.Operation),
	}
	for _, name := range s.tableNames() {
		declared.Tables[name] = s.table(name).shape()
	}
	for name, m := range s.retired {
		t := m.from.shape()
		t.Retired = true
		if m.to != nil {
			t.MovedTo, t.Renamed = m.to.name, m.keepsKeys
		}
		declared.Tables[name] = t
	}
	for name, x := range s.indexes {
		declared.Indexes[name] = shape.Index{Table: x.Table, Key: shape.OfKey(x.keyType)}
	}
	for _, op := range s.Operations() {
		if op.name != args.TxnName {
			declared.Operations[op.name] = shape.Operation{Arguments: shape.Arguments(op.kind), Result: resultShape(op.result)}
		}
	}
	return declared
}

func resultShape(t reflect.Type) *shape.Type {
	if t == nil || t == txnResultType {
		return nil
	}
	return shape.Result(t)
}

// checkMigrations notes whether a service that is being defined has migrations, and returns why they cannot run.
func (s *Service) checkMigrations() error {
	s.migrates = len(s.retired) > 0
	for name, t := range s.tables {
		if s.retired[name] != nil {
			return fmt.Errorf("table %q is in use, and is also moved, renamed or dropped: remove it and its indexes and watches from Define", name)
		}
		s.migrates = s.migrates || t.previous != nil
	}
	return nil
}
