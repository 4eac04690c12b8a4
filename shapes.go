package quorate

import (
	"reflect"
	"slices"

	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/internal/types/shape"
)

// shape returns the shapes of a table and of the versions that it can convert.
func (t *tableInfo) shape() shape.Table {
	if t.rowType == nil {
		return shape.Table{}
	}
	s := shape.Table{Version: t.version, Key: shape.OfKey(t.keyType), Row: shape.Of(t.rowType), Formerly: t.formerly}
	if t.previous != nil {
		older := t.previous.shape()
		s.Older, s.Formerly = older.Rows(), slices.Concat(older.Formerly, t.formerly)
	}
	return s
}

// schemaOf implements engine.Hooks.Schema.
func schemaOf(s *Service) *shape.Schema {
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

// Arguments are encoded by position, so a call from another release is executed only if the shapes of both
// releases agree on its operation.

// describeCalls returns the shapes of the operations of a service, and of the tables that it publishes.
func (s *Service) describeCalls() *shape.Calls {
	declared := &shape.Schema{Operations: schemaOf(s).Operations, Tables: make(map[string]shape.Table)}
	for _, op := range s.watches() {
		declared.Tables[op.watchedTable()] = op.watch.table.shape()
	}
	return shape.NewCalls(declared)
}

// shapesOf implements engine.Hooks.Shapes.
func shapesOf(s *Service) *shape.Calls {
	if s == nil || s.shapes == nil {
		return shape.Untold
	}
	return s.shapes()
}

// checkShapes implements engine.Hooks.CheckShapes.
func (s *Service) checkShapes(call *Call) error {
	sent := call.raw.Shapes
	if from := call.op; sent == nil && from != nil && from.service != s && s != nil {
		// Another service of this process has encoded the call. Nearly always it is a part of this one.
		if own := s.byName[call.Name]; own != nil && (own.kind != from.kind || own.name == args.TxnName) {
			sent = shapesOf(from.service)
		}
	}
	if sent == nil {
		return nil
	}
	return shapeConflict(call, sent, shape.Untold, shapesOf(s))
}

// shapeConflict implements engine.Hooks.ShapeConflict.
func shapeConflict(call *Call, sent, assumed, executor *shape.Calls) error {
	told, untold := sent.Conflicts(executor), assumed.Conflicts(executor)
	if len(told)+len(untold) == 0 {
		return nil
	}
	for _, name := range operationsIn(call) {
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

// operationsIn returns the operation of a call, or all that its transaction may run.
func operationsIn(call *Call) (names []string) {
	if call.Name != args.TxnName {
		return []string{call.Name}
	}
	t, _ := args.DecodeTxn(call.raw.Args) // a malformed one is refused later
	for _, c := range t.If {
		names = append(names, callInTxn(c.Call).Name)
	}
	for _, c := range slices.Concat(t.Then, t.Else) {
		names = append(names, callInTxn(c).Name)
	}
	return names
}
