package args

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"

	"github.com/quorate/quorate/internal/types/gotype"
)

// This file has the form of arguments in a URL. A parameter is the text that a person would type. A list of such words
// repeats its parameter, and any other list, a struct and a map are JSON.

// isWord reports whether the text of a type is not a JSON list or object.
func isWord(t reflect.Type) bool {
	switch own := gotype.Of(t); {
	case own.Unmarshaler != nil && (own.Unmarshaler.IsText() || own.Unmarshaler.PrefersString()):
		return true
	case own.Adapter != nil:
		return isWord(own.Adapter.Stored)
	default:
		return own.Class.IsScalar() && !IsReadAsList(t)
	}
}

// isRepeated reports whether the field is a list with one parameter for each element.
func (f *field) isRepeated() bool {
	return f.collection && f.typ.Kind() == reflect.Slice && gotype.Of(f.typ).Unmarshaler == nil && isWord(f.typ.Elem())
}

// CheckParameters returns why the fields cannot be query parameters, or nil. taken is a name with another meaning.
func (c *StructCodec) CheckParameters(taken string) error {
	if len(c.groups) > 0 {
		return fmt.Errorf("%s reads its own JSON", c.groups[0].typ)
	}
	for _, i := range c.shown {
		if f := &c.fields[i]; f.name == taken {
			return fmt.Errorf("field %s has the name of the parameter %s", f.goName, taken)
		}
	}
	return nil
}

// ReadParameters begins a draft with query parameters, whose words it reads as FromText does. CheckParameters has accepted the codec.
func (p *Partial) ReadParameters(operation string, parameters map[string][]string) (d Draft, err error) {
	var unknown []string
	for name := range parameters {
		if at, known := p.positions[name]; !known || p.fields[at].hidden {
			unknown = append(unknown, name)
		}
	}
	if len(unknown) > 0 {
		name := slices.Min(unknown) // the same request gets the same message
		return Draft{}, errorf(name, "field %.64q is not known: %s takes %s", name, operation, p.Usage())
	}
	d = p.newDraft()
	for _, i := range p.shown {
		f := &p.fields[i]
		words := f.givenWords(parameters[f.name])
		switch {
		case len(parameters[f.name]) > 1 && !f.isRepeated():
			return Draft{}, errorf(f.name, "parameter %s is given %d times", f.name, len(parameters[f.name]))
		case len(words) == 0 && f.isRequired():
			return Draft{}, errorf(f.name, "field %q is missing: %s takes %s", f.name, operation, p.Usage())
		case len(words) == 0:
			d.given[i], err = f.formatRead(d.value.FieldByIndex(f.index), false)
		case f.isRepeated():
			element, _ := typeCodecOf(f.typ.Elem()) // the codec of the list has it
			d.given[i], err = f.listFromText(&element, words)
		default:
			d.given[i], err = f.codec.fromText(words[0])
		}
		if err != nil {
			return Draft{}, FieldError(AtPath(f.name, err))
		}
	}
	return d, nil
}

// givenWords returns the values of the field's parameter, without those that mean no value. A form sends an input that is left
// empty as an empty word, and a program may write null. Both are values of a text, unless its unmarshaler refuses the empty one.
func (f *field) givenWords(parameters []string) (words [][]byte) {
	t := f.typ
	if f.isRepeated() {
		t = t.Elem()
	}
	for _, parameter := range parameters {
		word := []byte(parameter)
		switch {
		case f.isRequired():
		case parameter == "" && !takesEmptyWord(t):
			continue
		case parameter == "null" && !f.isRepeated() && string(jsonOfWord(t, false, word)) == "null":
			continue
		}
		words = append(words, word)
	}
	return words
}

// takesEmptyWord reports whether a type is a text of which the empty word is a value.
func takesEmptyWord(t reflect.Type) bool {
	if class := gotype.ClassOf(t); class != gotype.String && class != gotype.Bytes && class != gotype.Value {
		return false
	}
	c, _ := typeCodecOf(t) // a text has no default inside it
	_, err := c.fromText([]byte{})
	return err == nil
}

// JSONOfParameters returns the object that probably means the same as some query parameters. It serves to recognize the retry of a
// call that this release refuses: see GuessFromJSON. It runs no unmarshaler.
func (c *StructCodec) JSONOfParameters(parameters map[string][]string) []byte {
	members := make(map[string]json.RawMessage, len(parameters))
	for name, all := range parameters {
		var words [][]byte
		for _, word := range all {
			words = append(words, []byte(word))
		}
		switch at, known := c.positions[name]; {
		case !known || c.fields[at].hidden:
			members[name] = json.RawMessage(`""`)
		case c.fields[at].isRepeated():
			members[name] = listOfWords(c.fields[at].typ.Elem(), words)
		default:
			members[name] = jsonOfWord(c.fields[at].typ, c.fields[at].quoted, words[0])
		}
	}
	return ObjectOf(members)
}
