package args

import (
	"encoding/json"
	"reflect"
)

// This file describes the JSON that a StructCodec reads, for package jsonschema.

// Member is a field that JSON can set.
type Member struct {
	Name string
	// Type is that of the value, without a pointer.
	Type             reflect.Type
	Required, Quoted bool
	// IsWords means that a URL has the field as one word, or as a word for each element, and not as JSON.
	IsWords bool
	// Default is nil if the field has none.
	Default   json.RawMessage
	Doc, Unit string
	// Partial is the codec of a struct of which some fields are reserved, and otherwise nil.
	Partial *StructCodec
}

// Group is some fields that one unmarshaler reads.
type Group struct {
	Type reflect.Type
	// Name is empty if the unmarshaler is that of the struct itself. IsMember means that JSON has the group under this name.
	Name     string
	IsMember bool
	Members  []Member
}

// Members returns the fields that are read one by one, and the groups with the other fields.
func (c *StructCodec) Members() (members []Member, groups []Group) {
	for _, i := range c.shown {
		if f := &c.fields[i]; !f.grouped {
			members = append(members, f.describe())
		}
	}
	for _, g := range c.groups {
		described := Group{Type: g.typ, Name: g.name, IsMember: g.isMember()}
		for _, f := range c.fields[g.first:g.end] {
			if !f.hidden {
				described.Members = append(described.Members, f.describe())
			}
		}
		groups = append(groups, described)
	}
	return members, groups
}

func (f *field) describe() Member {
	m := Member{
		Name: f.name, Type: f.typ, Required: f.isRequired(), Quoted: f.quoted, IsWords: isWord(f.typ) || f.isRepeated(),
		Doc: f.doc, Unit: f.unit, Partial: f.partial,
	}
	if f.defaultArg == nil {
		return m
	}
	if text, err := f.defaultValue().AppendJSON(nil); err == nil {
		if f.quoted {
			text = appendQuoted(nil, string(text))
		}
		m.Default = text
	}
	return m
}

// OwnSchema returns the result of the method JSONSchema of a type, or nil if it has none that is JSON.
func OwnSchema(t reflect.Type) json.RawMessage {
	custom, ok := reflect.New(t).Interface().(interface{ JSONSchema() string })
	if !ok || !json.Valid([]byte(custom.JSONSchema())) {
		return nil
	}
	return json.RawMessage(custom.JSONSchema())
}
