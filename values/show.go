package values

import (
	"bytes"
	"encoding/base32"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/quorate/quorate/internal/types/gotype"
	"github.com/quorate/quorate/internal/types/jsonwire"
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

// As returns the value annotated with t, the type from which Of converted it. Shown and the JSON encoding then use the
// marshaling methods in t; nothing else changes. The replies of an Executor are annotated in this way. A nil t removes
// the annotation, and the type Value means that the elements of a list or map have their own annotations.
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
	if !gotype.ShownAsSent(t) {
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
	if v.isPacked() {
		return planOf(r.Type(), true).pack(r)
	}
	return valueOf(r, true)
}

func (v Value) shownParts() (_ Value, err error) {
	v = v.unpacked()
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
// one, gives a float32 only its own digits, and omits all fields that are tagged json:"-". The result is for output in
// this process: Into cannot reverse it.
func Show(result any) (Value, error) {
	if result == nil {
		return Value{}, nil
	}
	return valueOf(reflect.ValueOf(result), true)
}

// shortest returns the float64 with the fewest digits that stands for the same float32 as f.
func shortest(f float64) float64 {
	short, _ := strconv.ParseFloat(strconv.FormatFloat(f, 'g', -1, 32), 64) // it reads all that FormatFloat writes
	if float32(short) != float32(f) {
		return f // rounding twice has changed it
	}
	return short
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
	case err != nil && own.Adapter != nil:
		return v, false, err
	case err != nil:
		v, ok = placeholder(r, own)
		return v, ok, nil
	}
	trimmed := bytes.Trim(text, jsonwire.Space)
	if !own.Readable() && misleads(r, m, trimmed) {
		return v, false, nil
	}
	return jsonValue(text, trimmed, r.Type(), m), true, nil
}

// placeholder returns what is shown for a value whose marshaler fails. Such a value may be stored, and must not make its
// whole row unreadable. ok is false if the plain form is shown: it can be neither a secret nor a number in another unit.
func placeholder(r reflect.Value, own *gotype.Type) (_ Value, ok bool) {
	m := own.Methods
	switch {
	case r.IsZero() || r.Type() == gotype.RawMessage:
		return Value{}, false
	case isInteger(r) && (m.IsText() || own.Readable() && !jsonwire.IsNumber(m.Zero())): // a constant without a name
		return Value{}, false
	case !own.Readable():
	case isInteger(r) || r.CanFloat():
		number, _ := valueOf(r, false) // a number never fails
		return Bytes("(stored as " + number.String() + ")"), true
	case isText(r) && m.IsText():
		// A marshaler that masks does not read back even the zero value.
		if zero, _ := m.Reread(reflect.Zero(r.Type())); zero.Len() == 0 {
			return Value{}, false
		}
	}
	return Bytes("(the marshaler of " + r.Type().String() + " has failed)"), true
}

// misleads reports whether text, the JSON of a value without an unmarshaler, would be read back as another value although
// it hides nothing: 12.00 for 1200, or "0a0b" for two bytes.
func misleads(r reflect.Value, m *gotype.Methods, text []byte) bool {
	if isInteger(r) || r.CanFloat() {
		return jsonwire.IsNumber(text) && !bytes.Equal(text, m.Zero())
	}
	if !isText(r) || r.Len() == 0 || text[0] != '"' {
		return false
	}
	exact, _ := valueOf(r, false) // text never fails
	content, _ := jsonwire.Text(text)
	if !spellsOut(content, []byte(exact.text)) {
		return false
	}
	// A short secret may be a part of its mask by chance. Then another value has the same mask.
	other, changed := reflect.New(r.Type()).Elem(), []byte(exact.text)
	changed[0] ^= 1
	_ = Bytes(changed).into(other) // it is text
	otherText, _ := m.JSON(other)
	return !bytes.Equal(bytes.Trim(otherText, jsonwire.Space), text)
}

var withoutSeparators = strings.NewReplacer(":", "", "-", "", "_", "", "+", "", "/", "", "=", "", " ", "")

// spellsOut reports whether text contains all of data, as it is or in a common encoding. Case and separators do not count.
func spellsOut(text string, data []byte) bool {
	text = withoutSeparators.Replace(strings.ToLower(text))
	encodings := []string{string(data), hex.EncodeToString(data), base64.StdEncoding.EncodeToString(data), base32.StdEncoding.EncodeToString(data)}
	return slices.ContainsFunc(encodings, func(encoded string) bool {
		encoded = withoutSeparators.Replace(strings.ToLower(encoded))
		return encoded != "" && strings.Contains(text, encoded)
	})
}

func isText(r reflect.Value) bool {
	return r.Kind() == reflect.String || gotype.ClassOf(r.Type()) == gotype.Bytes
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

// showEmbedded returns the names and values of a struct. It replaces the fields of each embedded struct that has a marshaler,
// which may hide a secret.
func showEmbedded(r reflect.Value, plans []fieldPlan) ([]Value, error) {
	pairs := make([]Value, 0, 2*len(plans))
	for _, f := range plans {
		v, err := f.pack(r.FieldByIndex(f.index))
		if err != nil {
			return nil, fmt.Errorf("field %s: %w", f.name, err)
		}
		pairs = append(pairs, Bytes(f.name), v.unpacked())
	}
	fields := gotype.Of(r.Type()).Shown
	var shown []Value
	for i, end := 0, 0; i < len(fields); i = end {
		end = i + 1
		path := gotype.HidingPath(r.Type(), fields[i])
		if path == nil {
			shown = append(shown, pairs[2*i:2*end]...)
			continue
		}
		for end < len(fields) && slices.Equal(gotype.HidingPath(r.Type(), fields[end]), path) {
			end++
		}
		members, err := membersOf(r, path, fields[i:end], pairs[2*i:2*end])
		if err != nil {
			return nil, err
		}
		shown = append(shown, members...)
	}
	return shown, nil
}

// membersOf returns the members of an embedded struct. A field that its methods read back is no secret, and keeps its
// pair, because arguments are read by field. If there are other fields, the members of its JSON object replace them, or its
// name with any other JSON.
func membersOf(outer reflect.Value, path []int, fields []jsonwire.Field, pairs []Value) (shown []Value, _ error) {
	f := outer.Type().FieldByIndex(path)
	own := gotype.Of(f.Type)
	// A pointer to the field makes it accessible even if the name of its type is not exported.
	r := reflect.NewAt(f.Type, gotype.Addressable(outer).FieldByIndex(path).Addr().UnsafePointer()).Elem()
	kept := make(map[string]bool)
	if own.Readable() {
		again, _ := own.Methods.Reread(r)
		for i, field := range fields {
			a, errA := valueOf(r.FieldByIndex(field.Index[len(path):]), false)
			b, errB := valueOf(again.FieldByIndex(field.Index[len(path):]), false)
			if errA == nil && errB == nil && a.Equal(b) {
				kept[field.JSON] = true
				shown = append(shown, pairs[2*i:2*i+2]...)
			}
		}
	}
	if len(kept) == len(fields) {
		return shown, nil
	}
	v, _, err := byMethods(r)
	if err != nil {
		return nil, fmt.Errorf("field %s: %w", f.Name, err)
	}
	members, err := jsonwire.Object([]byte(v.Text()))
	if v.form != literal || err != nil {
		return append(shown, Bytes(jsonwire.FieldName(f)), v), nil
	}
	for _, name := range slices.Sorted(maps.Keys(members)) {
		if !kept[name] {
			shown = append(shown, Bytes(name), jsonValue(members[name], members[name], f.Type, own.Methods))
		}
	}
	return shown, nil
}
