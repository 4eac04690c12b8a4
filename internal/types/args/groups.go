package args

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/quorate/quorate/internal/types/gotype"
	"github.com/quorate/quorate/internal/types/jsonwire"
)

// group is consecutive fields of a struct that one unmarshaler reads: that of an operation itself, or that of an embedded
// struct. encoding/json would promote the latter, and never set the other fields. Here it gets the members that those do not take.
type group struct {
	typ reflect.Type
	// index is the path of the embedded struct, and name its name in JSON. Both are empty for the struct itself.
	index []int
	name  string
	// first and end are positions in StructCodec.fields.
	first, end int
}

// findGroups sets the groups of the struct type t, whose fields are known.
func (c *StructCodec) findGroups(t reflect.Type) {
	// The body of a call is an object. So an operation whose JSON is anything else is read by its fields.
	if u := gotype.Of(t).Unmarshaler; u != nil && !u.Promoted && !isNeverObject(t) {
		c.groups = []group{{typ: t, end: len(c.fields)}}
	} else {
		c.groups = embeddedGroups(t)
	}
	for _, g := range c.groups {
		for i := g.first; i < g.end; i++ {
			c.fields[i].grouped = true
		}
	}
}

// EmbedsUnmarshaler reports whether a struct embeds another whose unmarshaler reads some of its fields.
func EmbedsUnmarshaler(t reflect.Type) bool { return len(embeddedGroups(t)) > 0 }

func embeddedGroups(t reflect.Type) (groups []group) {
	for i, f := range jsonwire.StoredFields(t) {
		switch path := gotype.ReadingPath(t, f); {
		case path == nil:
		case len(groups) > 0 && slices.Equal(groups[len(groups)-1].index, path):
			groups[len(groups)-1].end++
		default:
			embedded := t.FieldByIndex(path)
			groups = append(groups, group{typ: embedded.Type, index: path, name: jsonwire.FieldName(embedded), first: i, end: i + 1})
		}
	}
	return groups
}

// isNeverObject reports whether the methods of a type, which has an unmarshaler, show that its JSON is no object.
func isNeverObject(t reflect.Type) bool {
	own := gotype.Of(t)
	if own.Unmarshaler.IsText() || own.Methods == nil {
		return own.Unmarshaler.IsText()
	}
	zero := own.Methods.Zero()
	return own.Methods.IsText() || len(zero) > 0 && zero[0] != '{' && zero[0] != 'n'
}

// isMember reports whether the group is one member under its own name, as a result shows it.
func (g *group) isMember() bool { return g.name != "" && isNeverObject(g.typ) }

// fieldIn returns a field of the group from the value that its unmarshaler has read.
func (g *group) fieldIn(v reflect.Value, f *field) reflect.Value {
	return v.FieldByIndex(f.index[len(g.index):])
}

// readGroups sets the fields of the groups in a struct. given has the members that no other field has taken, and keeps those
// that no group takes. body is the whole object, for the unmarshaler of the struct itself. In a row, a group may be missing.
func (c *StructCodec) readGroups(in reflect.Value, given map[string]json.RawMessage, body []byte, inRow bool) error {
	inputs := make([]json.RawMessage, len(c.groups))
	for i := range c.groups {
		g := &c.groups[i]
		isField := slices.ContainsFunc(c.fields, func(f field) bool { return f.name == g.name })
		if g.isMember() || g.name != "" && !isField {
			inputs[i] = given[g.name]
			delete(given, g.name)
		}
	}
	var rest json.RawMessage
	for i := range c.groups {
		g, v := &c.groups[i], reflect.New(c.groups[i].typ).Elem()
		switch {
		case inputs[i] != nil:
			if err := unmarshal(v, inputs[i]); err != nil {
				return AtPath(g.name, err)
			}
		case g.isMember() && !inRow:
			return AtPath(g.name, errors.New("is missing"))
		case !g.isMember():
			if g.name == "" {
				rest = bytes.Trim(body, jsonwire.Space)
			} else if rest == nil {
				rest = ObjectOf(given)
			}
			if err := unmarshal(v, rest); err != nil {
				return err
			}
		}
		c.setGroup(in, g, v)
	}
	if rest != nil {
		clear(given) // an unmarshaler decides about unknown members
	}
	return nil
}

// formatGroup sets the arguments of a group from its value.
func (c *StructCodec) formatGroup(args [][]byte, g *group, v reflect.Value) (err error) {
	defer gotype.Recover(&err)
	for i := g.first; i < g.end; i++ {
		f := &c.fields[i]
		if args[i], err = f.format(g.fieldIn(v, f)); err != nil {
			return AtPath(f.name, err)
		}
	}
	return nil
}

// setGroup sets the fields of a group in a struct from the group's value. A hidden field may be set already, and keeps its value.
func (c *StructCodec) setGroup(in reflect.Value, g *group, v reflect.Value) {
	for i := g.first; i < g.end; i++ {
		f := &c.fields[i]
		if to := in.FieldByIndex(f.index); to.IsZero() {
			to.Set(g.fieldIn(v, f))
		}
	}
}

// groupsFromText sets the arguments of the groups from the words of a call, so that text cannot bypass an unmarshaler.
func (c *StructCodec) groupsFromText(operation string, args, text [][]byte) error {
	members := make(map[*field]json.RawMessage)
	for i, position := range c.shown {
		f := &c.fields[position]
		if !f.grouped {
			continue
		}
		if members[f] = f.jsonOfWords(text[min(i, len(text)):]); members[f] == nil && !f.optional {
			return errorf(f.name, "argument %s is missing: %s takes %s", f.name, operation, c.Usage())
		}
	}
	for i := range c.groups {
		g, v := &c.groups[i], reflect.New(c.groups[i].typ).Elem()
		var err error
		if g.isMember() {
			err = c.readThroughMarshaler(g, v, members)
		} else {
			err = c.readAsObject(g, v, members)
		}
		if err == nil {
			err = c.formatGroup(args, g, v)
		}
		if inner, ok := errors.AsType[*PathError](err); ok {
			return argumentError(inner.path, inner.err)
		}
		if err != nil {
			return errorf("", "the call %v", err).withPanic(err)
		}
	}
	return nil
}

// readAsObject passes the words of a group to its unmarshaler as the members of an object: see CheckNames. If the method refuses
// that, it gets the words once more, as encoding/json would write them.
func (c *StructCodec) readAsObject(g *group, v reflect.Value, members map[*field]json.RawMessage) error {
	named, standard := make(map[string]json.RawMessage), make(map[string]json.RawMessage)
	for i := g.first; i < g.end; i++ {
		if f := &c.fields[i]; members[f] != nil {
			named[f.name], standard[f.standardName] = members[f], f.standardJSON(members[f])
		}
	}
	err := unmarshal(v, ObjectOf(named))
	if err != nil && unmarshal(v, ObjectOf(standard)) == nil {
		return nil
	}
	return err
}

// standardJSON returns the JSON of the field as encoding/json reads it, for which a duration is its nanoseconds.
func (f *field) standardJSON(raw json.RawMessage) json.RawMessage {
	if gotype.ClassOf(f.typ) != gotype.Duration {
		return raw
	}
	nanoseconds, err := f.codec.fromJSON(jsonDecoder{}, f.typ, raw)
	if err != nil {
		return raw // the unmarshaler decides
	}
	return nanoseconds
}

// readThroughMarshaler reads the words of a group whose JSON is no object. Only its marshaler can make that JSON of the fields.
func (c *StructCodec) readThroughMarshaler(g *group, v reflect.Value, members map[*field]json.RawMessage) error {
	m := gotype.Of(g.typ).Methods
	if m == nil {
		return fmt.Errorf("cannot be typed as words, because the embedded %s has an unmarshaler but no marshaler: give that field a name", g.typ)
	}
	for i := g.first; i < g.end; i++ {
		f := &c.fields[i]
		value, err := f.member(jsonwire.Value{Raw: members[f]})
		if err == nil && value.Raw != nil {
			err = new(jsonDecoder).decode(g.fieldIn(v, f), value)
		}
		if err != nil {
			return AtPath(f.name, err)
		}
	}
	text, err := m.JSON(v)
	if err != nil {
		return fmt.Errorf("is not valid: %w", err)
	}
	return unmarshal(v, bytes.Trim(text, jsonwire.Space))
}
