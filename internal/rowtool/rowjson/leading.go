package rowjson

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/core/keyjson"
	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/internal/types/codec"
	"github.com/quorate/quorate/internal/types/gotype"
	"github.com/quorate/quorate/internal/types/jsonwire"
	"github.com/quorate/quorate/values"
)

// KeyFields returns the fields of a key in the order in which they sort, or nil unless JSON shows the key as these fields.
func KeyFields(keyType reflect.Type) []jsonwire.Field {
	if !ShowsFields(keyType) {
		return nil
	}
	return jsonwire.StoredFields(keyType)
}

// RowFields returns the fields that JSON shows of a row, or nil if it shows the row in another form.
func RowFields(rowType reflect.Type) []jsonwire.Field {
	if rowType.Kind() == reflect.Pointer {
		rowType = rowType.Elem()
	}
	if !ShowsFields(rowType) {
		return nil
	}
	return jsonwire.Fields(rowType)
}

// ShowsFields reports whether a type and all that it embeds are structs without an adapter or a marshaler.
func ShowsFields(t reflect.Type) bool {
	if own := gotype.Of(t); own.Class != gotype.Struct || own.Methods != nil {
		return false
	}
	for f := range t.Fields() {
		if jsonwire.Embedded(f) && !ShowsFields(f.Type) {
			return false
		}
	}
	return true
}

// Leading is some leading fields of a key, as a person gives them. At most one of its fields is set.
type Leading struct {
	// JSON is a key. For a key with KeyFields, it is an object with some of them, an array of their values, or one value.
	JSON json.RawMessage
	// Texts has the text of each field, in which a string has no quotes.
	Texts []string
}

// IsZero reports whether no field is given.
func (l Leading) IsZero() bool { return len(l.JSON) == 0 && len(l.Texts) == 0 }

// Prefix is the stored bytes of some leading fields of a key.
type Prefix struct {
	Bytes []byte
	// Whole means that no bytes follow: a longer key that begins with these bytes is another key.
	Whole bool
	// Unordered is a type among the last given fields whose stored bytes do not sort like its values, or nil.
	Unordered reflect.Type
}

// LeadingKey returns the bytes with which the keys begin that have some leading fields. The values of each part continue
// after those of the part before. followed means that other bytes follow a key, as in an index.
func LeadingKey(keyType reflect.Type, followed bool, parts ...Leading) (prefix Prefix, err error) {
	defer gotype.Recover(&err)
	key := partialKey{fields: KeyFields(keyType)}
	if key.named = key.fields != nil; !key.named {
		key.fields = []jsonwire.Field{{StructField: reflect.StructField{Type: keyType}, JSON: "key"}}
	}
	lastPart := 0 // its first field
	for _, part := range parts {
		lastPart = len(key.values)
		if err := key.add(part); err != nil {
			return prefix, key.explain(err)
		}
	}
	for i, value := range key.values {
		keyOf := codec.LeadingKeyOf
		if prefix.Whole = i == len(key.fields)-1 && !followed; prefix.Whole {
			keyOf = codec.KeyOf
		}
		plan, err := keyOf(key.fields[i].Type)
		if err != nil {
			return prefix, err
		}
		prefix.Bytes = plan.Append(prefix.Bytes, value)
		if _, marshaled := plan.UpToMarshaled(value); marshaled != nil && i >= lastPart {
			prefix.Unordered = marshaled
		}
	}
	return prefix, nil
}

// partialKey has the values of the first fields of a key. A key that is not named is its own only field.
type partialKey struct {
	fields []jsonwire.Field
	named  bool
	values []reflect.Value
}

func (k *partialKey) explain(err error) error {
	if !k.named {
		return err
	}
	return fmt.Errorf("%w; the fields of the key are %s, in this order", err, strings.Join(Names(k.fields), ", "))
}

// Names returns the names of some fields in JSON.
func Names(fields []jsonwire.Field) (names []string) {
	for _, f := range fields {
		names = append(names, f.JSON)
	}
	return names
}

func (k *partialKey) add(part Leading) error {
	raw := json.RawMessage(bytes.TrimSpace(part.JSON))
	switch {
	case len(part.JSON) == 0:
		return k.addValues(len(part.Texts), func(f jsonwire.Field, i int) (reflect.Value, error) { return fromText(f, part.Texts[i]) })
	case !json.Valid(raw):
		return fmt.Errorf("%.40q is not JSON", raw)
	case k.named && raw[0] == '[':
		var list []json.RawMessage
		if json.Unmarshal(raw, &list) != nil || len(list) == 0 {
			return errors.New("the array has no value")
		}
		return k.addJSON(list...)
	case k.named && raw[0] == '{':
		members, err := jsonwire.Object(raw)
		if err != nil {
			return err
		}
		if len(members) == 0 {
			return errors.New("the object has no field")
		}
		// Any other object is the value of one field, such as {"base64":"…"}.
		if slices.ContainsFunc(k.fields, func(f jsonwire.Field) bool { return members[f.JSON] != nil }) {
			return k.addMembers(members)
		}
	}
	return k.addJSON(raw)
}

func (k *partialKey) addJSON(list ...json.RawMessage) error {
	return k.addValues(len(list), func(f jsonwire.Field, i int) (reflect.Value, error) { return fromLooseJSON(f, list[i]) })
}

// addValues sets the next fields. read returns the given value with an index.
func (k *partialKey) addValues(given int, read func(jsonwire.Field, int) (reflect.Value, error)) error {
	if count := len(k.values) + given; count > len(k.fields) {
		return fmt.Errorf("%d values were given, but the key has only %d", count, len(k.fields))
	}
	for i := range given {
		value, err := read(k.fields[len(k.values)], i)
		if err != nil {
			return err
		}
		k.values = append(k.values, value)
	}
	return nil
}

// addMembers sets fields by their names. They may repeat the fields of an earlier part.
func (k *partialKey) addMembers(members map[string]json.RawMessage) error {
	for _, name := range slices.Sorted(maps.Keys(members)) {
		if !slices.Contains(Names(k.fields), name) {
			return fmt.Errorf("there is no field %.64q", name)
		}
	}
	for i, f := range k.fields {
		if members[f.JSON] == nil {
			continue
		}
		if i > len(k.values) {
			return fmt.Errorf("field %q needs field %q before it", f.JSON, k.fields[len(k.values)].JSON)
		}
		value, err := fromLooseJSON(f, members[f.JSON])
		if err != nil {
			return err
		}
		if i == len(k.values) {
			k.values = append(k.values, value)
		} else {
			k.values[i] = value
		}
	}
	return nil
}

// fromLooseJSON reads a field from its JSON. A string may lack its quotes, which a shell removes, and a number may have some.
func fromLooseJSON(f jsonwire.Field, raw json.RawMessage) (reflect.Value, error) {
	if string(raw) == "null" { // as jq prints for a missing field
		return reflect.Value{}, fmt.Errorf("field %q is null", f.JSON)
	}
	value, err := fieldFromJSON(f, raw)
	if err == nil || raw[0] == '{' || raw[0] == '[' {
		return value, err
	}
	text := string(raw)
	if raw[0] == '"' {
		text, _ = jsonwire.Text(raw) // no field that refuses a string accepts the empty text
	}
	if value, again := fromText(f, text); again == nil {
		return value, nil
	}
	return value, err
}

// fieldFromJSON reads a field as an argument. A struct in it needs all of its fields, as in ParseKey.
func fieldFromJSON(f jsonwire.Field, raw json.RawMessage) (reflect.Value, error) {
	holder := reflect.StructOf([]reflect.StructField{{Name: "Key", Type: f.Type, Tag: reflect.StructTag(fmt.Sprintf("json:%q", f.JSON+","))}})
	value, err := keyjson.FromJSON(holder, f.JSON, raw, args.FromCaller)
	if err == nil && raw[0] == '{' {
		err = keyjson.CheckComplete(f.JSON, raw, value)
	}
	return value, err
}

// fromText reads a field from its JSON, in which a string has no quotes.
func fromText(f jsonwire.Field, text string) (reflect.Value, error) {
	quoted, err := values.Bytes(text).AppendJSON(nil)
	if err != nil {
		return reflect.Value{}, err
	}
	first, second := quoted, []byte(strings.TrimSpace(text))
	switch {
	case !json.Valid(second) || string(second) == "null": // which would count as a zero
		second = quoted
	case second[0] == '{': // a string accepts both, and this is how bytes are shown
		first, second = second, first
	}
	if value, err := fieldFromJSON(f, first); err == nil {
		return value, nil
	}
	return fieldFromJSON(f, second)
}
