package core

import (
	"fmt"
	"reflect"

	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/internal/types/gotype"
)

// HiddenFields returns a sentence for each exported field in the rows, arguments and results of a service that is lost
// because of its tag json:"-", and has no tag quorate.
func HiddenFields(s *Service) (warnings []string) {
	add := func(t reflect.Type, format, name string) {
		if t == nil || isPublic(t, "TxnResult") {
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
