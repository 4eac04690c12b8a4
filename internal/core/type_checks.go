package core

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/internal/types/gotype"
)

// checkTypes refuses the types with which a caller would get a wrong value or a hidden field.
func (s *Service) checkTypes() error {
	for i := range s.Operations() {
		op := &s.operations[i]
		if op.name == args.TxnName {
			continue
		}
		if err := cmp.Or(gotype.CheckTags(op.kind), s.checkZones(op.kind)); err != nil {
			return fmt.Errorf("operation %s: %w", op.name, err)
		}
		if err := cmp.Or(gotype.CheckAdapters(op.result), s.checkZones(op.result)); err != nil {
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

// checkZones is args.CheckZones for arguments or a result.
//
// Stored(v0.6.0): it accepts a type that a table of the service has, since the operations must be able to read the stored rows.
// If that table is new, the node refuses it: see shape.Schema.NewUnfit.
func (s *Service) checkZones(t reflect.Type) error {
	for _, date := range args.ZoneDependent(t) {
		if !s.storesDate(date) {
			return args.CheckZones(date)
		}
	}
	return nil
}

// storesDate reports whether a key or a row of the service has a result of args.ZoneDependent.
func (s *Service) storesDate(date reflect.Type) bool {
	return slices.ContainsFunc(s.tableNames(), func(name string) bool {
		t := s.table(name)
		return t.rowType != nil && (slices.Contains(args.ZoneDependent(t.keyType), date) || slices.Contains(args.ZoneDependent(t.rowType), date))
	})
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
