package core

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"

	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/internal/types/gotype"
	"github.com/quorate/quorate/internal/types/schema"
)

// checkTypes refuses the types with which a caller would get a wrong value or a hidden field.
func (s *Service) checkTypes() error {
	for i := range s.Operations() {
		op := &s.operations[i]
		if op.name == args.TxnName {
			continue
		}
		if err := cmp.Or(gotype.CheckTags(op.kind), args.CheckNames(op.kind)); err != nil {
			return fmt.Errorf("operation %s: %w", op.name, err)
		}
		if err := gotype.CheckAdapters(op.result); err != nil {
			return fmt.Errorf("operation %s: its result: %w", op.name, err)
		}
		if gotype.HasDates(op.kind) {
			op.encode = checkingDates(op.encode)
		}
	}
	for _, op := range s.Watches() {
		if err := op.watch.table.checkWatchable(); err != nil {
			return fmt.Errorf("operation %s: %w", op.name, err)
		}
	}
	return nil
}

// checkingDates returns an encoder of arguments that refuses a date which would arrive as another one.
func checkingDates(encode func(reflect.Value) ([][]byte, error)) func(reflect.Value) ([][]byte, error) {
	return func(operation reflect.Value) ([][]byte, error) {
		if err := gotype.CheckDates(operation); err != nil {
			return nil, err
		}
		return encode(operation)
	}
}

// checkDates refuses the key or the row in a slot if a date in it would come back as another one.
//
// Stored(v0.6.0): a table of that release may have a type whose unmarshaler gives each value a zone that the marshaler needs. Its
// rows must stay writable until they are migrated.
func (t *Table) checkDates(view *Handle, s *Slot) error {
	err := cmp.Or(gotype.CheckDates(s.key), gotype.CheckDates(s.row))
	if err == nil || err.FromUnmarshaler() && schema.HasUncheckedDates(view.state, t.name, t.shape()) {
		return nil
	}
	return err
}

// CheckResultDates refuses a result with a date that has its zone from its unmarshaler, and would be shown as another date. Any other
// result is shown in UTC, like a plain time.
func CheckResultDates(result any) error {
	if err := gotype.CheckDates(reflect.ValueOf(result)); err != nil && err.FromUnmarshaler() {
		return Errorf(CodeInvalid, "the result cannot be sent: %v", err)
	}
	return nil
}

// checkDefaults refuses a duration default without a unit in the keys or rows. A default means nothing in a table, but
// package args reads the JSON of rows, so the exports of such a table could no longer be imported.
func (t *Table) checkDefaults() error {
	if t.rowType == nil {
		return nil
	}
	fields := []reflect.StructField{{Name: "Key", Type: t.keyType}, {Name: "Row", Type: t.rowType}}
	if _, err := args.CodecOf(reflect.StructOf(fields)); errors.Is(err, args.ErrNoUnit) {
		return fmt.Errorf("table %q: %w", t.name, err)
	}
	return nil
}
