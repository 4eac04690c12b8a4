package shape

import "slices"

// Valid reports whether a schema that was decoded has all its parts. Only a valid one may be compared.
func (s *Schema) Valid() bool { return s.validWith((*Type).Valid) }

// validWith is Valid with another test for each type.
func (s *Schema) validWith(valid func(*Type) bool) bool {
	for _, t := range s.Tables {
		named := t.Key == nil && t.Row == nil && t.Older == nil && t.Version == 0
		if !named && (!valid(t.Key) || t.Version <= len(t.Older) || slices.ContainsFunc(t.Rows(), func(row *Type) bool { return !valid(row) })) {
			return false
		}
	}
	for _, x := range s.Indexes {
		if !valid(x.Key) {
			return false
		}
	}
	for _, op := range s.Operations {
		if !valid(op.Arguments) || op.Arguments.Kind != Struct || op.Result != nil && !valid(op.Result) {
			return false
		}
	}
	return true
}

// Valid reports whether a type that was decoded has a known kind, and exactly the parts of that kind.
func (t *Type) Valid() bool {
	if t == nil {
		return false
	}
	rest, ok := *t, true // rest has the parts that do not belong to the kind
	switch t.Kind {
	case Bool, Text, Time, Value:
	case Int, Uint, Float:
		ok = slices.Contains([]int{8, 16, 32, 64}, t.Bits) && t.Narrowest >= 0 && t.Narrowest <= t.Bits
		rest.Bits, rest.Narrowest = 0, 0
	case Bytes:
		ok, rest.Len = t.Len >= 0, 0
	case Array:
		ok, rest.Len, rest.Elem = t.Len >= 0 && t.Elem.Valid(), 0, nil
	case Pointer, Slice:
		ok, rest.Elem = t.Elem.Valid(), nil
	case Adapted:
		ok, rest.Form, rest.Elem = t.Elem.Valid(), "", nil
	case Map:
		ok, rest.Key, rest.Elem = t.Key.Valid() && t.Elem.Valid(), nil, nil
	case Struct:
		ok, rest.Fields = !slices.ContainsFunc(t.Fields, func(f Field) bool { return !f.Type.Valid() }), nil
	default:
		return false
	}
	return ok && rest.Bits|rest.Narrowest|rest.Len == 0 && rest.Key == nil && rest.Elem == nil && rest.Form == "" && rest.Fields == nil
}

// Any client can send the shapes of calls, and the time to compare them grows with their depth times the length of
// their names. A record has no such bounds: stored data must always open.
const (
	sentDepthMax     = 100
	sentNameBytesMax = 1000
)

// fits reports whether a type is nested at most depth deep, and has no name that is too long to be sent.
func (t *Type) fits(depth int) bool {
	if t == nil {
		return true
	}
	return depth > 0 && max(len(t.Form), len(t.Go), len(t.Marshals)) <= sentNameBytesMax && t.Key.fits(depth-1) && t.Elem.fits(depth-1) &&
		!slices.ContainsFunc(t.Fields, func(f Field) bool {
			return max(len(f.Name), len(f.JSON)) > sentNameBytesMax || !f.Type.fits(depth-1)
		})
}
