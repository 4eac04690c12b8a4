package shape

import (
	"fmt"
	"maps"
	"slices"

	"github.com/quorate/quorate/internal/types/gotype"
)

// An enum is stored as its number, and shown by its name. A constant that is inserted before others would rename the stored values.
// So a record has the numbers of all names that any release has had, and no release may have such a name at another number.

// constants returns Constants, also for a type of this program. The map must not be modified.
func (t *Type) constants() map[string]int64 {
	if t.Constants != nil || t.source == nil {
		return t.Constants
	}
	return gotype.Constants(t.source)
}

// compareConstants returns an error if a name has moved to another number.
func compareConstants(path string, old, own *Type) error {
	was, is := old.constants(), own.constants()
	for _, name := range slices.Sorted(maps.Keys(was)) {
		if number, kept := is[name]; kept && number != was[name] {
			return fmt.Errorf("in %s, the constant %q was %d and is now %d, which would rename the stored values: "+
				"restore its number, and add new constants at the end", subject(path), name, was[name], number)
		}
	}
	return nil
}

// mergeConstants returns the names of two types that compareConstants has accepted. It keeps a name that a release has removed,
// since rows may still have its number.
func mergeConstants(recorded, own *Type) map[string]int64 {
	merged := maps.Clone(recorded.constants())
	if merged == nil {
		return own.constants()
	}
	maps.Copy(merged, own.constants())
	return merged
}

// WithConstants returns a copy of a result of WithSource, in which the keys and the rows have their Constants.
func (s *Schema) WithConstants() *Schema {
	c := *s
	c.Tables, c.Indexes = maps.Clone(s.Tables), maps.Clone(s.Indexes)
	for name, t := range c.Tables {
		t.Key, t.Row = t.Key.withConstants(), t.Row.withConstants()
		c.Tables[name] = t
	}
	for name, x := range c.Indexes {
		x.Key = x.Key.withConstants()
		c.Indexes[name] = x
	}
	return &c
}

func (t *Type) withConstants() *Type {
	if t == nil {
		return nil
	}
	c := *t
	c.Constants, c.Key, c.Elem, c.Fields = t.constants(), t.Key.withConstants(), t.Elem.withConstants(), slices.Clone(t.Fields)
	for i, f := range t.Fields {
		c.Fields[i].Type = f.Type.withConstants()
	}
	return &c
}

// HasConstants reports whether a key or a row of the schema has Constants.
func (s *Schema) HasConstants() bool {
	inTable := func(t Table) bool { return t.Key.hasConstants() || t.Row.hasConstants() }
	inIndex := func(x Index) bool { return x.Key.hasConstants() }
	return slices.ContainsFunc(slices.Collect(maps.Values(s.Tables)), inTable) || slices.ContainsFunc(slices.Collect(maps.Values(s.Indexes)), inIndex)
}

func (t *Type) hasConstants() bool {
	inField := func(f Field) bool { return f.Type.hasConstants() }
	return t != nil && (t.Constants != nil || t.Key.hasConstants() || t.Elem.hasConstants() || slices.ContainsFunc(t.Fields, inField))
}
