package core

import (
	"slices"

	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/internal/types/shape"
)

// shape returns the shapes of a table and of the versions that it can convert.
func (t *Table) shape() shape.Table {
	if t.rowType == nil {
		return shape.Table{}
	}
	s := shape.Table{Version: t.version, Key: shape.OfKey(t.keyType), Row: shape.Of(t.rowType), Formerly: t.formerly}
	s.Library = t.builtIn || t.indirect != nil
	if t.previous != nil {
		older := t.previous.shape()
		s.Older, s.Formerly = older.Rows(), slices.Concat(older.Formerly, t.formerly)
	}
	return s
}

// Schema returns the shapes that the service declares. It is empty for a nil service.
func (s *Service) Schema() *shape.Schema {
	if s == nil {
		return new(shape.Schema)
	}
	declared := &shape.Schema{
		Tables: make(map[string]shape.Table), Indexes: make(map[string]shape.Index), Operations: make(map[string]shape.Operation),
		Partial: !s.listsTables(),
	}
	for _, name := range s.tableNames() {
		declared.Tables[name] = s.table(name).shape()
	}
	for name, m := range s.retired {
		t := m.from.shape()
		t.Retired, t.Renamed, t.Unclear, t.Doubt = true, m.renames, m.unclear, m.doubt()
		if m.to != nil {
			t.MovedTo = m.to.name
		}
		declared.Tables[name] = t
	}
	for name, x := range s.indexes {
		declared.Indexes[name] = shape.Index{Table: x.Table, Key: shape.OfKey(x.keyType), Kind: indexKindShapes[x.kind]}
	}
	for _, op := range s.Operations() {
		if op.name != args.TxnName {
			declared.Operations[op.name] = shape.Operation{Arguments: shape.Arguments(op.kind), Result: s.resultShape(op.result)}
		}
	}
	return declared
}

var indexKindShapes = [...]string{oneKey: "", severalKeys: shape.MultiIndex, totals: shape.Totals}

// Arguments are encoded by position, so a call from another release is executed only if the shapes of both
// releases agree on its operation.

// CallShapes returns the result of describeCalls, or shape.Untold without a service.
func (s *Service) CallShapes() *shape.Calls {
	if s == nil || s.shapes == nil {
		return shape.Untold
	}
	return s.shapes()
}

// describeCalls returns the shapes of the operations of a service, and of the tables that it publishes.
func (s *Service) describeCalls() *shape.Calls {
	declared := &shape.Schema{Operations: s.Schema().Operations, Tables: make(map[string]shape.Table)}
	for _, op := range s.Watches() {
		declared.Tables[op.info.WatchedTable] = op.watch.table.shape()
	}
	return shape.NewCalls(declared)
}

// CheckShapes returns why a service, which may be nil, would misread a call that another one has encoded.
func (s *Service) CheckShapes(name string, call *Call) error {
	sent := call.Raw.Shapes
	if from := call.Op; sent == nil && from != nil && from.service != s && s != nil {
		// Another service of this process has encoded the call. Nearly always it is a part of this one.
		if own := s.byName[name]; own != nil && (own.kind != from.kind || own.name == args.TxnName) {
			sent = from.service.CallShapes()
		}
	}
	if sent == nil {
		return nil
	}
	return ShapeConflict(name, call.Raw.Args, sent, shape.Untold, s.CallShapes())
}

// ShapeConflict returns why an executor would misread the call with a name and some arguments, or nil. An operation that the
// shapes of its sender lack is taken to have the assumed ones.
func ShapeConflict(operation string, list [][]byte, sent, assumed, executor *shape.Calls) error {
	told, untold := sent.Conflicts(executor), assumed.Conflicts(executor)
	if len(told)+len(untold) == 0 {
		return nil
	}
	calls := []args.Call{{Name: operation}}
	if operation == args.TxnName {
		t, _ := args.DecodeTxn(list) // a malformed one is refused later
		calls = allCalls(t)
	}
	for _, call := range calls {
		name, _ := SplitName(call.Name)
		err := told[name]
		if !sent.Has(name) {
			err = untold[name]
		}
		if err != nil {
			return Errorf(CodeInvalid, "%v", err)
		}
	}
	return nil
}
