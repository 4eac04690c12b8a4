package args

import (
	"cmp"
	"errors"
	"reflect"
	"slices"

	"github.com/quorate/quorate/internal/types/gotype"
	"github.com/quorate/quorate/internal/types/jsonwire"
)

// Gaps makes ReadStored refuse null for a field that has no such value, and a missing field that an export would have. Only the
// last fields of a struct may be missing: an older release of the service lacks those that were appended since.
type Gaps struct {
	// Struct is the type for which Last is set.
	Struct reflect.Type
	// Last names the first of the last fields of Struct that are missing, and Any such a field at any depth. Both may be "".
	Last, Any string
}

var (
	errOmitted = errors.New("is missing, and would become zero")
	errNull    = errors.New("is null, and would become zero: give a value")
)

// check checks the members of an object, before they are read.
func (g *Gaps) check(given *members) error {
	c, lacking := given.codec, ""
	for _, i := range c.shown {
		switch f, member := &c.fields[i], given.fields[i]; {
		case f.grouped: // an unmarshaler may take other names
		case member.IsNull() && !IsNullable(f.plan.typ):
			return AtPath(f.name, errNull)
		case member.Raw != nil && lacking != "":
			return AtPath(lacking, errOmitted)
		case member.Raw == nil && !f.mayBeOmitted:
			lacking = cmp.Or(lacking, f.name)
		}
	}
	if lacking != "" && !slices.ContainsFunc(given.fields, func(member jsonwire.Value) bool { return member.Raw != nil }) && c.typ == g.Struct {
		return AtPath(lacking, errOmitted) // an edit has emptied the row
	}
	g.Any = cmp.Or(g.Any, lacking)
	if c.typ == g.Struct {
		g.Last = lacking
	}
	return nil
}

// IsNullable reports whether null is a value of a type. Elsewhere a decoder takes it for a missing field.
func IsNullable(t reflect.Type) bool {
	own := gotype.Of(t)
	if own.Methods != nil && own.Methods.Nullable() || IsEmptyStruct(t) || t == gotype.RawMessage {
		return true
	}
	return own.Unmarshaler == nil && slices.Contains([]gotype.Class{gotype.Pointer, gotype.Slice, gotype.Map, gotype.Bytes, gotype.Value}, own.Class)
}
