package values

import (
	"bytes"
	"encoding/json"
	"reflect"
	"slices"
	"strconv"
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
	// cutText is the form of a Go string that is not UTF-8. Its JSON has U+FFFD for each invalid byte.
	cutText
	// markedParts is the form of a list or map whose elements may have marks.
	markedParts
	// firstMark and the forms above it are the types in marks.
	firstMark
)

// marks numbers the types that As has seen. A number fits the padding of a Value, and a reflect.Type does not.
var marks struct {
	forms sync.Map // reflect.Type to form
	mu    sync.RWMutex
	types []mark // guarded by mu
}

// mark is what a form knows of its type.
type mark struct {
	plan *plan
	// isShown means that a value is shown as it is sent. The type only tells JSON which of its bytes are strings.
	isShown bool
}

func (f form) mark() mark {
	marks.mu.RLock()
	defer marks.mu.RUnlock()
	return marks.types[f-firstMark]
}

// As returns the value annotated with t, the type from which Of converted it. Shown and the JSON encoding then use the
// marshaling methods in t, and JSON writes its strings as strings; nothing else changes. The replies of an Executor are annotated in this way. A nil t removes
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
	if isShown := gotype.ShownAsSent(t); !isShown || gotype.HasStrings(t) {
		m := mark{planOf(t, false), isShown}
		marks.mu.Lock()
		f = firstMark + form(len(marks.types))
		marks.types = append(marks.types, m)
		marks.mu.Unlock()
	}
	known, _ := marks.forms.LoadOrStore(t, f)
	return known.(form)
}

// Shown returns the value as Show would have converted it, if it is a result of an Executor or of As. Otherwise it
// returns the value without its hidden fields. A server must call it before it passes the parts of a result, or of the data of an
// error, to a client. MarshalJSON needs no such call.
func (v Value) Shown() (Value, error) {
	shown, err := v.shown()
	shown, _ = shown.withoutHidden()
	return shown, err
}

// shown is Shown, but may keep the entries that Visible omits.
func (v Value) shown() (Value, error) {
	if v.form == markedParts {
		return v.shownParts()
	}
	if v.form < firstMark || v.form.mark().isShown {
		return v, nil
	}
	r := reflect.New(v.form.mark().plan.typ).Elem()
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
		if v.list[i], err = part.shown(); err != nil {
			return Value{}, err
		}
	}
	return v, nil
}

// shownToWire returns a result of shown without forms, which no reply carries. A literal becomes a map whose only name is true.
// Every other map has strings as its names.
func (v Value) shownToWire() Value {
	switch {
	case v.form == literal:
		return Map(Bool(true), Bytes(v.text))
	case v.form == cutText:
		return Bytes(asUTF8(v.text))
	case v.kind < KindList:
		return v
	}
	return Value{kind: v.kind, list: convertEach(v.Visible(), Value.shownToWire)}
}

// shownFromWire is the reverse of shownToWire.
func (v Value) shownFromWire() Value {
	switch list := v.List(); {
	case v.kind < KindList:
		return v
	case v.kind == KindMap && len(list) == 2 && list[0].kind == KindBool:
		return Value{kind: KindBytes, form: literal, text: list[1].Text()}
	default:
		return Value{kind: v.kind, list: convertEach(list, Value.shownFromWire)}
	}
}

func convertEach(list []Value, convert func(Value) Value) []Value {
	converted := make([]Value, len(list))
	for i, v := range list {
		converted[i] = convert(v)
	}
	return converted
}

// Show converts a Go value as the APIs show it. Unlike Of, it calls MarshalJSON or MarshalText of each type that has
// one, follows the options string, omitempty and omitzero, gives a float32 only its own digits, and omits all fields that
// are tagged json:"-". In its JSON, a string has U+FFFD for each byte that is not UTF-8. The result is for output in this process: Into cannot reverse it.
func Show(result any) (Value, error) {
	if result == nil {
		return Value{}, nil
	}
	return valueOf(reflect.ValueOf(result), true)
}

// appendLossless implements gotype.Hooks.AppendLossless.
func appendLossless(dst []byte, value any) ([]byte, error) {
	return planner{shown: true, lossless: true}.appendJSON(dst, &losslessPlans, value)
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
	return jsonValue(text, bytes.Trim(text, jsonwire.Space), r.Type(), m), true, nil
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

func isText(r reflect.Value) bool {
	return r.Kind() == reflect.String || gotype.ClassOf(r.Type()) == gotype.Bytes
}

func isInteger(r reflect.Value) bool { return r.CanInt() || r.CanUint() }

// jsonValue returns a Value with the given JSON, whose text gotype.Unmarshaler.ReadText reads as the same value.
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
