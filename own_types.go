package quorate

import (
	"fmt"
	"reflect"

	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/internal/types/gotype"
	"github.com/quorate/quorate/values"
)

// shown is values.Show for the key or row behind a pointer. It does not allocate common ones.
func shown(pointer any) (Value, error) {
	if value, ok := commonValue(pointer); ok {
		return value, nil
	}
	return values.Show(reflect.ValueOf(pointer).Elem().Interface())
}

// asFailure returns the failure that a panic stands for, if any. An adapter of a key fails by a panic.
func asFailure(p any) (failure, bool) {
	if err, ok := p.(*gotype.Error); ok {
		return failure{Errorf(CodeInvalid, "a key is not valid: %w", err)}, true
	}
	failed, ok := p.(failure)
	return failed, ok
}

// hiddenFields implements the hook HiddenFields.
func hiddenFields(s *Service) (warnings []string) {
	add := func(t reflect.Type, format, name string) {
		if t == nil || t == txnResultType {
			return
		}
		for _, path := range gotype.LostFields(t) {
			warnings = append(warnings, fmt.Sprintf("The field %s of "+format+" is tagged `json:\"-\"`, so its value is lost: "+
				"add the tag `quorate:\"store\"` and make it the last field to keep the value, or `quorate:\"-\"` if that is intended.", path, name))
		}
	}
	for _, name := range s.tableNames() {
		add(s.table(name).rowType, "the rows of table %q", name)
	}
	for _, op := range s.Operations() {
		if op.name != args.TxnName {
			add(op.kind, "the arguments of operation %s", op.name)
			add(op.result, "the result of operation %s", op.name)
		}
	}
	return warnings
}
