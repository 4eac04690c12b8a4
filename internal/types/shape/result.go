package shape

import (
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/quorate/quorate/internal/types/jsonwire"
)

// Result returns the shape of the result of an operation. Results are read by the names of their fields in JSON,
// so the fields of an embedded struct count as those of the struct around it.
func Result(t reflect.Type) *Type { return RemovedFields(nil).Result(t) }

// RemovedFields has the names in JSON of the fields that each struct has lost.
type RemovedFields map[reflect.Type][]string

// Result is the function Result, with Type.Removed.
func (r RemovedFields) Result(t reflect.Type) *Type {
	s := *Of(t)
	switch s.Kind {
	case Pointer, Slice, Array, Map:
		s.Elem = r.Result(t.Elem())
	case Struct:
		s.Fields = nil
		for _, f := range jsonwire.StoredFields(t) {
			s.Fields = append(s.Fields, newField(f.StructField, f.Name, r.Result(f.Type)))
		}
		// The struct around an embedded one may have a field with that name itself.
		s.Removed = slices.DeleteFunc(r.within(t), func(name string) bool { return positionOf(s.Fields, name) >= 0 })
	}
	return &s
}

// within returns the sorted names for a struct and the structs that it embeds, in a new slice.
func (r RemovedFields) within(t reflect.Type) []string {
	names := slices.Clone(r[t])
	for f := range t.Fields() {
		if jsonwire.Embedded(f) && f.Type.Kind() == reflect.Struct {
			names = append(names, r.within(f.Type)...)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// HasRemoved reports whether a result has a struct that has lost a field. The result may be nil.
func (t *Type) HasRemoved() bool {
	return t != nil && (len(t.Removed) > 0 || t.Elem.HasRemoved() || slices.ContainsFunc(t.Fields, func(f Field) bool { return f.Type.HasRemoved() }))
}

var errRemoved = errors.New("was removed")

// goneField is the error for a field of a result that a release lacks, without declaring that.
type goneField struct {
	path, name string
	// in is the struct of the release, or nil if its shape was decoded.
	in reflect.Type
}

func (e *goneField) Error() string {
	return fmt.Sprintf("%s is gone, and callers read it by the name %q", subject(e.path), e.name)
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
		if at < 0 && slices.Contains(own.Removed, f.JSON) {
			if u == inCall { // the caller would read zero, or take another field for it
				return fmt.Errorf("%s %w", subject(join(path, f.Name)), errRemoved)
			}
			continue
		}
		if at < 0 && u == inCall && (knowsAll || i >= len(own.Fields)) {
			continue // the caller's release has inserted or appended it
		}
		if at < 0 && findsRenamed && !slices.Contains(old.Removed, own.Fields[i].JSON) {
			at = i
		}
		if at < 0 {
			return &goneField{join(path, f.Name), f.JSON, own.source}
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
