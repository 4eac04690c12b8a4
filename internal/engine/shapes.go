package engine

import (
	"slices"

	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/internal/types/shape"
)

// ShapeConflict returns why an executor would misread the call with a name and some arguments, or nil. An operation that the
// shapes of its sender lack is taken to have the assumed ones.
func ShapeConflict(operation string, list [][]byte, sent, assumed, executor *shape.Calls) error {
	told, untold := sent.Conflicts(executor), assumed.Conflicts(executor)
	if len(told)+len(untold) == 0 {
		return nil
	}
	for _, name := range operationsIn(operation, list) {
		err := told[name]
		if !sent.Has(name) {
			err = untold[name]
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// operationsIn returns the operation of a call, or all that its transaction may run.
func operationsIn(operation string, list [][]byte) (names []string) {
	if operation != args.TxnName {
		return []string{operation}
	}
	t, _ := args.DecodeTxn(list) // a malformed one is refused later
	for _, c := range t.If {
		name, _ := SplitName(c.Call.Name)
		names = append(names, name)
	}
	for _, c := range slices.Concat(t.Then, t.Else) {
		name, _ := SplitName(c.Name)
		names = append(names, name)
	}
	return names
}
