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
	// Forms has each type of struct that was read.
	Forms []Form
}

// Form says how much of a struct some JSON has. Lacks names the first of the last fields that are missing, or is "".
type Form struct {
	Type  reflect.Type
	Lacks string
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
	if lacking != "" && !slices.ContainsFunc(given.fields, func(member jsonwire.Value) bool { return member.Raw != nil }) {
		return AtPath(lacking, errOmitted) // an edit has emptied the struct
	}
	switch i := slices.IndexFunc(g.Forms, func(f Form) bool { return f.Type == c.typ }); {
	case i < 0:
		g.Forms = append(g.Forms, Form{c.typ, lacking})
	case g.Forms[i].Lacks != lacking: // one release has written all structs of a type
		return AtPath(cmp.Or(lacking, g.Forms[i].Lacks), errors.New("is missing in one of the objects of its type, and would become zero"))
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
