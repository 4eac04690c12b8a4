package values

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"sync"

	"github.com/quorate/quorate/internal/gotype"
	"github.com/quorate/quorate/internal/jsonwire"
)

// A Go value has two forms. Of returns the exact one, which nodes cache and send to each other and to Go clients: an
// amount in cents is the integer 1234. Show returns the form of the APIs: 12.34. A result travels in the exact form. The
// Executor that returns it marks it with its type, and it is converted when an API writes it.

// form says how a Value is written as JSON. It never leaves the process.
type form uint32

const (
	plain form = iota
	// literal is the form of bytes that are JSON themselves.
	literal
	// markedParts is the form of a list or map whose elements may have marks.
	markedParts
	// firstMark and the forms above it are the types in marks.
	firstMark
)

// marks numbers the types that As has seen. A number fits the padding of a Value, and a reflect.Type does not.
var marks struct {
	forms sync.Map // reflect.Type to form
	mu    sync.RWMutex
	types []reflect.Type // guarded by mu
}

// As returns the value with a note that Of has made it from a t. Shown and the JSON of the value then use the marshaling
// methods in t; nothing else changes. The replies of an Executor have such a note. A nil t removes it, and the
// type Value says that the elements of a list or map have notes of their own.
func (v Value) As(t reflect.Type) Value {
	if v.form != literal {
		v.form = formOf(t)
	}
	return v
}

func formOf(t reflect.Type) form {
	if t == nil {
		return plain
	}
	if t == valueType {
		return markedParts
	}
	if known, ok := marks.forms.Load(t); ok {
		return known.(form)
	}
	f := plain
	if !gotype.ShownAsStored(t) {
		marks.mu.Lock()
		f = firstMark + form(len(marks.types))
		marks.types = append(marks.types, t)
		marks.mu.Unlock()
	}
	known, _ := marks.forms.LoadOrStore(t, f)
	return known.(form)
}

// Shown returns the value as Show would have converted it, if it is a result of an Executor or of As. Otherwise it
// returns the value itself. MarshalJSON calls it; an API that reads the parts of a result must call it first.
func (v Value) Shown() (Value, error) {
	if v.form == markedParts {
		return v.shownParts()
	}
	if v.form < firstMark {
		return v, nil
	}
	marks.mu.RLock()
	r := reflect.New(marks.types[v.form-firstMark]).Elem()
	marks.mu.RUnlock()
	if err := v.into(r); err != nil {
		return Value{}, err
	}
	return valueOf(r, true)
}

func (v Value) shownParts() (_ Value, err error) {
	v.form, v.list = plain, slices.Clone(v.list)
	for i, part := range v.list {
		if part.form == plain {
			part.form = markedParts
		}
		if v.list[i], err = part.Shown(); err != nil {
			return Value{}, err
		}
	}
	return v, nil
}

// Show converts a Go value as the APIs show it. Unlike Of, it calls MarshalJSON or MarshalText of each type that has
// one, and omits all fields that are tagged json:"-". The result is for output in this process: Into cannot reverse it.
func Show(result any) (Value, error) {
	if result == nil {
		return Value{}, nil
	}
	return valueOf(reflect.ValueOf(result), true)
}

// byMethods converts a value with its marshaler. ok is false if it is shown as it is stored.
func byMethods(r reflect.Value) (v Value, ok bool, err error) {
	own := gotype.Of(r.Type())
	m := own.Methods
	if m == nil {
		return v, false, nil
	}
	text, err := m.JSON(r)
	switch {
	case err != nil && (r.Type() == gotype.RawMessage || m.IsText() && isInteger(r)):
		// Bytes that are not JSON, or a constant without a name. Arguments accept the number of a constant.
		return v, false, nil
	case err != nil:
		return v, false, err
	}
	trimmed := bytes.Trim(text, jsonwire.Space)
	if !own.Readable() && (isInteger(r) || r.CanFloat()) && jsonwire.IsNumber(trimmed) && !bytes.Equal(trimmed, m.Zero()) {
		// Without an unmarshaler, 12.00 for 1200 would be read back as 12.
		return v, false, nil
	}
	return jsonValue(text, trimmed, r.Type(), m), true, nil
}

func isInteger(r reflect.Value) bool { return r.CanInt() || r.CanUint() }

// jsonValue returns a Value with the given JSON, whose text gotype.Methods.ReadText reads as the same value.
func jsonValue(text, trimmed []byte, t reflect.Type, m *gotype.Methods) Value {
	switch {
	case string(trimmed) == "null":
		return Value{}
	case t == gotype.RawMessage:
	case trimmed[0] == '"':
		if content, err := jsonwire.Text(trimmed); err == nil && (m.IsText() || !json.Valid([]byte(content)) || m.PrefersString()) {
			return Bytes(content)
		}
	default:
		if n, err := strconv.ParseInt(string(trimmed), 10, 64); err == nil && string(trimmed) != "-0" {
			return Int(n)
		}
	}
	return Value{kind: KindBytes, form: literal, text: string(text)}
}

// showEmbedded replaces the fields of each embedded struct that has a marshaler but no unmarshaler, as one that hides
// a secret does. pairs has an entry for each field. A struct that has both is shown by its fields, as arguments are.
func showEmbedded(r reflect.Value, fields []jsonwire.Field, pairs []Value) ([]Value, error) {
	var shown []Value
	var last []int
	for i, f := range fields {
		path := gotype.HidingPath(r.Type(), f)
		if path == nil {
			shown = append(shown, pairs[2*i:2*i+2]...)
			continue
		}
		if slices.Equal(path, last) {
			continue
		}
		last = path
		members, err := membersOf(r, path)
		if err != nil {
			return nil, err
		}
		shown = append(shown, members...)
	}
	return shown, nil
}

// membersOf returns the members of the JSON object of an embedded struct, or its name and any other JSON.
func membersOf(outer reflect.Value, path []int) ([]Value, error) {
	f := outer.Type().FieldByIndex(path)
	// A pointer to the field makes it accessible even if the name of its type is not exported.
	r := reflect.NewAt(f.Type, gotype.Addressable(outer).FieldByIndex(path).Addr().UnsafePointer()).Elem()
	v, _, err := byMethods(r)
	if err != nil {
		return nil, fmt.Errorf("field %s: %w", f.Name, err)
	}
	members, err := jsonwire.Object([]byte(v.text))
	if v.form != literal || err != nil {
		return []Value{Bytes(jsonwire.FieldName(f)), v}, nil
	}
	var pairs []Value
	for _, name := range slices.Sorted(maps.Keys(members)) {
		pairs = append(pairs, Bytes(name), jsonValue(members[name], members[name], f.Type, gotype.Of(f.Type).Methods))
	}
	return pairs, nil
}
