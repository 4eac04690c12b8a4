package quorate

import (
	"slices"

	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/internal/types/shape"
)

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
