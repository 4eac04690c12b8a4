package shape

import (
	"fmt"
	"reflect"
	"slices"

	"github.com/quorate/quorate/internal/types/jsonwire"
)

// Result returns the shape of the result of an operation. Results are read by the names of their fields in JSON,
// so the fields of an embedded struct count as those of the struct around it.
func Result(t reflect.Type) *Type {
	s := *Of(t)
	switch s.Kind {
	case Pointer, Slice, Array, Map:
		s.Elem = Result(t.Elem())
	case Struct:
		s.Fields = nil
		for _, f := range jsonwire.StoredFields(t) {
			s.Fields = append(s.Fields, newField(f.StructField, f.Name, Result(f.Type)))
		}
	}
	return &s
}

// resultUse is for whom two results are compared.
type resultUse uint8

const (
	// inSchema compares a release with the next one, for callers of all APIs.
	inSchema resultUse = iota
	// inCall compares a caller in Go with an executor. Either may be the newer one, and the caller finds a
	// renamed field by its position: see args.WithOwnNames.
	inCall
)

// compareResults returns nil if a caller that expects one result can read another.
func compareResults(u resultUse, path string, old, own *Type) error {
	for old.Kind == Pointer {
		old = old.Elem
	}
	for own.Kind == Pointer {
		own = own.Elem
	}
	switch {
	case old.Kind == Value || old.isInteger() && own.isInteger():
		return nil
	case old.Kind != own.Kind || old.Len != own.Len || old.Form != own.Form:
		return fmt.Errorf("%s was %s and is now %s", subject(path), old, own)
	case old.Elem != nil:
		return compareResults(u, path+"[]", old.Elem, own.Elem)
	}
	findsRenamed := u == inCall && keepsPositions(old.Fields, own.Fields)
	knowsAll := !slices.ContainsFunc(own.Fields, func(f Field) bool { return positionOf(old.Fields, f.JSON) < 0 })
	for i, f := range old.Fields {
		at := positionOf(own.Fields, f.JSON)
		if at < 0 && u == inCall && (knowsAll || i >= len(own.Fields)) {
			continue // the caller's release has inserted or appended it
		}
		if at < 0 && findsRenamed {
			at = i
		}
		if at < 0 {
			return fmt.Errorf("%s is gone, and callers read it by the name %q", subject(join(path, f.Name)), f.JSON)
		}
		if err := compareResults(u, join(path, f.Name), f.Type, own.Fields[at].Type); err != nil {
			return err
		}
	}
	return nil
}

// positionOf returns the index of the field with a name in JSON, or -1.
func positionOf(fields []Field, name string) int {
	return slices.IndexFunc(fields, func(f Field) bool { return f.JSON == name })
}

// keepsPositions reports whether each name that two structs have in common has the same position in both.
func keepsPositions(old, own []Field) bool {
	for i, f := range own {
		if at := positionOf(old, f.JSON); at >= 0 && at != i {
			return false
		}
	}
	return true
}
