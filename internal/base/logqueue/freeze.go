package logqueue

import (
	"bytes"
	"encoding"
	"encoding/json"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
)

// A handler formats a value after the call that logged it may have returned, and the caller may have changed the value by
// then. So a value that can refer to other memory is formatted at once, as the handlers of package slog would.

// freeze returns an attribute that shares no memory with the caller.
func freeze(attr slog.Attr) slog.Attr {
	attr.Value = attr.Value.Resolve()
	switch attr.Value.Kind() {
	case slog.KindGroup:
		group := slices.Clone(attr.Value.Group())
		for i := range group {
			group[i] = freeze(group[i])
		}
		attr.Value = slog.GroupValue(group...)
	case slog.KindAny:
		attr.Value = slog.AnyValue(freezeAny(attr.Value.Any()))
	}
	return attr
}

func freezeAny(value any) (frozen any) {
	if kind := reflect.ValueOf(value).Kind(); kind <= reflect.Complex128 || kind == reflect.String { // nil, or a basic type
		return value
	}
	defer func() {
		if p := recover(); p != nil { // as package slog does
			frozen = fmt.Sprint("!PANIC: ", p)
			if v := reflect.ValueOf(value); v.Kind() == reflect.Pointer && v.IsNil() {
				frozen = "<nil>"
			}
		}
	}()
	if v := reflect.ValueOf(value); v.Kind() == reflect.Slice && v.Type().Elem().Kind() == reflect.Uint8 { // slog shows it as text
		return reflect.AppendSlice(v.Slice3(0, 0, 0), v).Interface()
	}
	switch v := value.(type) {
	case []string:
		return slices.Clone(v)
	case error:
		if _, hasJSON := v.(json.Marshaler); !hasJSON {
			return frozenError{v.Error(), v}
		}
	}
	// Any handler may need both forms: its ReplaceAttr may ask for the other one.
	f := formatted{text: textOf(value)}
	f.json, f.jsonErr = jsonOf(value)
	return f
}

func textOf(value any) string {
	marshaler, ok := value.(encoding.TextMarshaler)
	if !ok {
		return fmt.Sprintf("%+v", value)
	}
	text, err := marshaler.MarshalText()
	if err != nil {
		return fmt.Sprint("!ERROR:", err)
	}
	return string(text)
}

func jsonOf(value any) ([]byte, error) {
	var out bytes.Buffer
	encoder := json.NewEncoder(&out)
	encoder.SetEscapeHTML(false)
	err := encoder.Encode(value)
	return bytes.TrimSpace(out.Bytes()), err
}

// frozenError has the message that an error had when it was logged. A handler finds that error with errors.Is and As.
type frozenError struct {
	message string
	err     error
}

// Error implements error.
func (e frozenError) Error() string { return e.message }

// Unwrap returns the error that was logged.
func (e frozenError) Unwrap() error { return e.err }

// formatted is a value as text and as JSON.
type formatted struct {
	text    string
	json    []byte
	jsonErr error
}

// String implements fmt.Stringer.
func (f formatted) String() string { return f.text }

// MarshalJSON implements json.Marshaler.
func (f formatted) MarshalJSON() ([]byte, error) { return f.json, f.jsonErr }
