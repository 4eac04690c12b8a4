package core

import (
	"fmt"
	"reflect"
	"slices"

	"github.com/quorate/quorate/internal/types/shape"
)

// A caller whose result has one field more than the executor's is usually the newer one, and reads zero for what it has appended. Shapes
// alone cannot tell it from an older caller whose field was removed. So the release declares the removal, and its shapes carry that.

// RemovedField is the part of quorate.RemovedField.
type RemovedField struct {
	In   reflect.Type
	Name string
}

// String returns the declaration.
func (f RemovedField) String() string {
	return fmt.Sprintf("quorate.RemovedField[%s](%q)", f.In, f.Name)
}

func (f RemovedField) addTo(s *Service) error {
	if f.In.Kind() != reflect.Struct || f.Name == "" {
		return fmt.Errorf("%s needs a struct, and the name that its field had in JSON", f)
	}
	if !slices.Contains(s.removedFields, f) {
		s.removedFields = append(s.removedFields, f)
	}
	return nil
}

// checkRemovedFields refuses a declaration that would have no effect.
func (s *Service) checkRemovedFields() error {
	for _, f := range s.removedFields {
		alone := shape.RemovedFields{f.In: {f.Name}}
		hasIt := func(op Operation) bool { return op.result != nil && alone.Result(op.result).HasRemoved() }
		if !slices.ContainsFunc(s.operations, hasIt) {
			return fmt.Errorf("%s: the struct still has that field, or is in the result of no operation", f)
		}
	}
	return nil
}

// resultShape returns the shape of a result, which may be nil.
func (s *Service) resultShape(t reflect.Type) *shape.Type {
	if t == nil {
		return nil
	}
	removed := make(shape.RemovedFields)
	for _, f := range s.removedFields {
		removed[f.In] = append(removed[f.In], f.Name)
	}
	return removed.Result(t)
}
