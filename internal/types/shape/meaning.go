package shape

import (
	"cmp"
	"fmt"
	"slices"
)

// CompareRows and CompareKeys decide whether a release can decode stored bytes. This file decides whether the values then mean
// what they meant: a field continues only under one of its two names, a number or a string keeps its unit or syntax, and a
// constant keeps its number.
//
// The meaning of a type is marked inside its record, and not under a key of its own. A leader that does not know a mark may change
// the type, and then removes the mark, which would otherwise be wrong.

// plainMeaning is the Type.Means of a type that is not in fixedMeanings.
const plainMeaning = "plain"

// meaning returns Means, also for a type of this program.
func (t *Type) meaning() string {
	switch {
	case t.source == nil:
		return t.Means
	case !t.isInteger() && t.Kind != Text && t.Kind != Adapted && t.Kind != Struct:
		return ""
	case slices.Contains(fixedMeanings, t.source.String()):
		return t.source.String()
	}
	return plainMeaning
}

// meaningName returns the type as a message about its meaning names it.
func (t *Type) meaningName() string {
	if t.meaning() == plainMeaning {
		return t.encoding()
	}
	return t.meaning()
}

// isHidden and isEmbedded return the marks of a record or a schema file, and also describe a field of this program.
func (f Field) isHidden() bool   { return f.Hidden || f.source.Hidden }
func (f Field) isEmbedded() bool { return f.Embedded || f.source.Embedded }

// Recorded returns a copy of the type with the marks that a record has. The type may be nil.
func (t *Type) Recorded() *Type {
	if t == nil {
		return nil
	}
	c := *t
	c.Means, c.Key, c.Elem, c.Fields = t.meaning(), t.Key.Recorded(), t.Elem.Recorded(), slices.Clone(t.Fields)
	c.Constants, c.CheckedDate = t.constants(), t.CheckedDate || t.isDate() && !t.unchecked
	for i, f := range t.Fields {
		c.Fields[i].Type, c.Fields[i].Hidden, c.Fields[i].Embedded = f.Type.Recorded(), f.isHidden(), f.isEmbedded()
	}
	return &c
}

// Recorded is Type.Recorded for the key and the rows of a table. The tables of Quorate itself get no marks: tests guard their
// types, and so an upgrade need not rewrite their records.
func (t Table) Recorded() Table {
	if t.Library {
		return t
	}
	t.Key, t.Row, t.Older = t.Key.Recorded(), t.Row.Recorded(), slices.Clone(t.Older)
	for i, row := range t.Older {
		t.Older[i] = row.Recorded()
	}
	return t
}

// CompareMeanings returns nil if a row or key of the shape own gives stored values the meaning that they had. CompareRows or
// CompareKeys has accepted the two shapes. The error ends with a way to keep the values, after which the caller names the way to
// convert them.
//
// The conflict is transient: a node that is behind may have missed the release in which a field changed one of its names.
func CompareMeanings(stored, own *Type) error {
	if err := compareFieldMeanings("", topFields(stored), topFields(own)); err != nil {
		return &transientError{err}
	}
	return nil
}

func compareFieldMeanings(outer string, old, own []Field) error {
	for i := range min(len(old), len(own)) {
		was, is := old[i], own[i]
		path := join(outer, cmp.Or(is.Name, was.Name))
		if !is.takesOver(was) {
			return fmt.Errorf("%s would take over the values of the field %s, and has neither its name in Go nor its name in JSON: %s",
				subject(path), was.lastName(), renameAdvice(was, is))
		}
		if err := compareTypeMeanings(path, was.Type, is.Type); err != nil {
			return err
		}
	}
	return nil
}

func compareTypeMeanings(path string, old, own *Type) error {
	// Stored(v0.6.0): a record of that release tells no meaning, and so admits each.
	if was, is := old.meaning(), own.meaning(); was != "" && is != "" && was != is {
		return fmt.Errorf("%s was %s and is now %s, which gives its values another meaning: restore the type", subject(path), old.meaningName(), own.meaningName())
	}
	if err := compareConstants(path, old, own); err != nil {
		return err
	}
	switch old.Kind {
	case Struct:
		return compareFieldMeanings(path, old.Fields, own.Fields)
	case Map:
		return cmp.Or(compareTypeMeanings(path+"[key]", old.Key, own.Key), compareTypeMeanings(path+"[]", old.Elem, own.Elem))
	case Slice, Array:
		return compareTypeMeanings(path+"[]", old.Elem, own.Elem)
	case Pointer, Adapted:
		return compareTypeMeanings(path, old.Elem, own.Elem)
	}
	return nil
}

// takesOver reports whether a field may read the values of the old field at its position.
func (f Field) takesOver(old Field) bool {
	// A row or key that is not a struct has no name to keep. The name of an embedded struct is the name of its type, which is free
	// to change: the fields in it have the names that count.
	bothEmbedded := f.isEmbedded() && old.mayBeEmbedded() || f.mayBeEmbedded() && old.isEmbedded()
	return f.Name == "" || old.lastName() == "" || bothEmbedded || f.continues(old)
}

// mayBeEmbedded is isEmbedded, and also true for a struct in a shape without marks, such as the shape of a watcher.
//
// Stored(v0.6.0): the records of that release have no marks either.
func (f Field) mayBeEmbedded() bool {
	return f.isEmbedded() || f.Type.Kind == Struct && f.Type.meaning() == ""
}

// lastName returns the newest name that a field has had, or "" if it has never been in a struct.
func (f Field) lastName() string {
	if f.Name == "" && len(f.Former) > 0 {
		return f.Former[len(f.Former)-1]
	}
	return f.Name
}

func renameAdvice(was, is Field) string {
	if is.isHidden() || was.JSON == "" { // the tag of a hidden field has no room for a name
		return "if it means the same, call it " + was.lastName()
	}
	return fmt.Sprintf("if it means the same, tag it `json:%q`", was.JSON)
}

// HasHidden reports whether the record of a table has a hidden field in its rows.
func (t Table) HasHidden() bool {
	return t.Row.hasHidden() || slices.ContainsFunc(t.Older, (*Type).hasHidden)
}

func (t *Type) hasHidden() bool {
	return t != nil && (t.Key.hasHidden() || t.Elem.hasHidden() || slices.ContainsFunc(t.Fields, Field.hasHidden))
}

func (f Field) hasHidden() bool { return f.isHidden() || f.Type.hasHidden() }

// FieldsBeyond describes the recorded fields after the first count, in the rows of a version. It reports whether any has
// something hidden, and whether a watcher needs any.
func (t Table) FieldsBeyond(version, count int, watcher Table) (hidden, needed bool) {
	if t.Row == nil || version < t.Oldest() || version > t.Version {
		return false, false
	}
	known := 0
	if watcher.Row != nil && watcher.Version == version {
		known = len(topFields(watcher.Row))
	}
	fields := topFields(t.Rows()[version-t.Oldest()])
	for i := count; i < len(fields); i++ {
		hidden = hidden || fields[i].hasHidden()
		needed = needed || i < known && !fields[i].isHidden()
	}
	return hidden, needed
}

// Watched returns the shape in which the sender of the calls reads a table. It is zero if the sender does not tell.
func (c *Calls) Watched(table string) Table { return c.schema.Tables[table] }
