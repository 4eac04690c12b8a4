package shape

import (
	"cmp"
	"fmt"
	"slices"
)

// A stored field counts as renamed only if it keeps its Go name or its JSON name, and neither name occurs at another position.
// That tells a rename from a replaced, inserted, removed or swapped field of the same type.

// use is what a type is used for. Each use has its own encoding, and so its own rules.
type use uint8

const (
	inRow use = iota
	inKey
	inArgument
)

// CompareRows returns nil if a table with rows of the shape own can decode those of the shape stored. Fields may be renamed,
// appended, or missing at the end, and integers may be wider. CompareMeanings has the further rules.
func CompareRows(stored, own *Type) error {
	return compareFields(inRow, "", topFields(stored), topFields(own))
}

// CompareKeys is CompareRows for keys, whose fields may only be renamed.
func CompareKeys(stored, own *Type) error {
	if stored.Kind == Struct || own.Kind == Struct {
		stored, own = &Type{Kind: Struct, Fields: topFields(stored)}, &Type{Kind: Struct, Fields: topFields(own)}
	}
	return compare(inKey, "", stored, own)
}

// CompareArguments returns nil if an operation with arguments of the shape own reads those of the shape
// sent as they were meant. Either may be the newer one: an argument that does not fit is refused when it
// is decoded.
func CompareArguments(sent, own *Type) error {
	fields := slices.Clone(sent.Fields)
	for i := range min(len(fields), len(own.Fields)) {
		// A number that is an argument of its own is sent as decimal text.
		if a, b := fields[i].Type, own.Fields[i].Type; a.isInteger() && b.isInteger() || a.Kind == Float && b.Kind == Float {
			fields[i].Type = b
		}
	}
	return compareFields(inArgument, "", fields, own.Fields)
}

func (t *Type) isInteger() bool { return t.Kind == Int || t.Kind == Uint }

// topFields returns the fields of a row or key. One that is not a struct is encoded like a struct with one field.
func topFields(t *Type) []Field {
	if t.Kind == Struct {
		return t.Fields
	}
	return []Field{{Type: t}}
}

func compare(u use, path string, old, own *Type) error {
	if old.Kind != own.Kind || old.Len != own.Len || old.Form != own.Form || !u.allowsWidth(old, own) {
		return fmt.Errorf("%s was %s and is now %s", subject(path), old, own)
	}
	switch old.Kind {
	case Struct:
		if err := compareFields(u, path, old.Fields, own.Fields); err != nil || u == inArgument {
			return err
		}
		// A key has all of its fields, and a row keeps unknown fields only at its own end.
		if n := len(old.Fields); len(own.Fields) > n {
			return fmt.Errorf("%s was added to %s", subject(join(path, own.Fields[n].Name)), u.container(path))
		} else if len(own.Fields) < n {
			return fmt.Errorf("%s was removed", subject(join(path, old.Fields[len(own.Fields)].Name)))
		}
	case Map:
		if err := compare(u, path+"[key]", old.Key, own.Key); err != nil {
			return err
		}
		return compare(u, path+"[]", old.Elem, own.Elem)
	case Slice, Array:
		return compare(u, path+"[]", old.Elem, own.Elem)
	case Pointer, Adapted:
		return compare(u, path, old.Elem, own.Elem)
	}
	return nil
}

// allowsWidth reports whether two types of one kind may differ in their width as they do. An older release may
// return with its narrower integer: it gets an error for a value that does not fit.
func (u use) allowsWidth(old, own *Type) bool {
	switch {
	case !old.isInteger() || u == inKey:
		return old.Bits == own.Bits
	case u == inRow:
		return own.Bits >= cmp.Or(old.Narrowest, old.Bits)
	}
	return true
}

func (u use) container(path string) string {
	if u == inKey && path == "" {
		return "the key"
	}
	return "a nested struct"
}

// compareFields compares the fields that both structs have, by position.
func compareFields(u use, path string, old, own []Field) error {
	common := min(len(old), len(own))
	for i := range common {
		if err := compareNames(u, path, old, own, i); err != nil {
			return err
		}
	}
	for i := range common {
		if err := compare(u, join(path, cmp.Or(own[i].Name, old[i].Name)), old[i].Type, own[i].Type); err != nil {
			return err
		}
	}
	return nil
}

// compareNames returns nil if the field at a position has kept its name or was renamed. It was not just renamed if
// either name occurs at another position: then fields were inserted, removed or reordered.
func compareNames(u use, path string, old, own []Field, at int) error {
	was, is := old[at], own[at]
	if was.wasNamed(is.Name) {
		return nil
	}
	if from := slices.IndexFunc(old, is.continues); from >= 0 && from != at {
		return fmt.Errorf("%s has moved from position %d to %d, where %s was", subject(join(path, is.Name)), from+1, at+1, was.title())
	}
	if to := slices.IndexFunc(own, func(f Field) bool { return f.continues(was) }); to >= 0 && to != at {
		return fmt.Errorf("%s has moved from position %d to %d, and %s has taken its position", subject(join(path, was.Name)), at+1, to+1, is.title())
	}
	if was.Absent && u == inRow {
		return &transientError{fmt.Errorf("%s would read the values of the field %s, which an earlier release has stored at that position",
			subject(join(path, is.Name)), was.Name)}
	}
	return nil
}

func (f Field) wasNamed(name string) bool { return f.Name == name || slices.Contains(f.Former, name) }

// continues reports whether a field has a name of an old one, in Go or in JSON.
func (f Field) continues(old Field) bool {
	return old.wasNamed(f.Name) || f.JSON != "" && f.JSON == old.JSON
}

func (f Field) title() string { return cmp.Or(f.Name, "the only value") }

func join(path, name string) string {
	if path == "" || name == "" {
		return path + name
	}
	return path + "." + name
}

func subject(path string) string {
	switch {
	case path == "":
		return "the type"
	case path[0] == '[':
		return "element " + path
	}
	return "field " + path
}

// Merge returns the record of a shape after a release that can read it has led: it has the names of
// that release, and still describes everything that earlier releases may have stored.
func Merge(recorded, own *Type) *Type {
	if (recorded.Kind == Struct) != (own.Kind == Struct) {
		return &Type{Kind: Struct, Fields: mergeFields(topFields(recorded), topFields(own))}
	}
	if recorded.Kind != own.Kind { // integers as arguments
		return recorded
	}
	merged := *own
	merged.Constants = mergeConstants(recorded, own)
	merged.unchecked = own.isDate() && !recorded.CheckedDate && (recorded.source == nil || recorded.unchecked)
	merged.Bits = max(recorded.Bits, own.Bits)
	if narrowest := min(cmp.Or(recorded.Narrowest, recorded.Bits), own.Bits); narrowest < merged.Bits {
		merged.Narrowest = narrowest
	}
	if own.Key != nil {
		merged.Key = Merge(recorded.Key, own.Key)
	}
	if own.Elem != nil {
		merged.Elem = Merge(recorded.Elem, own.Elem)
	}
	merged.Fields = mergeFields(recorded.Fields, own.Fields)
	return &merged
}

func mergeFields(recorded, own []Field) []Field {
	merged := slices.Clone(own)
	for i, old := range recorded {
		if i >= len(own) {
			old.Absent = true
			merged = append(merged, old)
			continue
		}
		f := &merged[i]
		f.Type = Merge(old.Type, f.Type)
		for _, name := range append(slices.Clone(old.Former), old.Name) {
			if name != f.Name {
				f.Former = append(f.Former, name)
			}
		}
	}
	return merged
}
