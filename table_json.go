package quorate

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/args"
	"github.com/quorate/quorate/internal/codec"
	"github.com/quorate/quorate/internal/jsonwire"
	"github.com/quorate/quorate/values"
)

// A row as a line of JSON, outside its cluster:
//
//	{"table":"accounts","key":"ann","row":{"owner":"Ann","balance":300},"expires":"2026-12-24T18:00:00Z"}
//
// The key and the row are as in the arguments of operations. What these cannot express is stored_key and
// stored_row, with the stored bytes in base64: a list in a Value, for instance, or fields that only a newer
// release knows. So nothing is lost.

// lineFields are the fields of a line that do not depend on the types of the table.
type lineFields struct {
	Table     string     `json:"table"`
	StoredKey []byte     `json:"stored_key"`
	StoredRow []byte     `json:"stored_row"`
	Expires   *time.Time `json:"expires"`
}

// jsonTable converts the rows of a table to JSON and back.
type jsonTable interface {
	// appendLine appends the fields of a row, each with a comma before it.
	appendLine(dst, key, stored []byte) []byte
	// keyFromJSON and rowFromJSON return what is stored for the JSON of a key or a row.
	keyFromJSON(raw json.RawMessage) ([]byte, error)
	rowFromJSON(raw json.RawMessage) ([]byte, error)
	// check returns an error if the table cannot read what is stored.
	check(key, stored []byte) error
}

// keyField and rowField make a key and a row a field, as package args needs them.
type (
	keyField[K any] struct {
		Key K `json:"key"`
	}
	rowField[V any] struct {
		Row V `json:"row"`
	}
)

// fromJSON sets the only field of a struct from JSON, as for an argument of an operation, but missing fields are zero.
func fromJSON[T any](name string, raw json.RawMessage) (field T, err error) {
	c, err := args.CodecOf(reflect.TypeFor[T]())
	if err != nil {
		return field, err
	}
	return field, c.ReadStored(reflect.ValueOf(&field).Elem(), map[string]json.RawMessage{name: raw})
}

func (t *table[K, V]) keyFromJSON(raw json.RawMessage) ([]byte, error) {
	field, err := fromJSON[keyField[K]]("key", raw)
	return t.key.Append(nil, reflect.ValueOf(&field.Key).Elem()), err
}

func (t *table[K, V]) rowFromJSON(raw json.RawMessage) ([]byte, error) {
	field, err := fromJSON[rowField[V]]("row", raw)
	if err != nil {
		return nil, err
	}
	return t.row.Append(nil, reflect.ValueOf(&field.Row).Elem(), nil)
}

func (t *table[K, V]) check(key, stored []byte) error {
	var k K
	var v V
	if rest, ok := t.key.Read(reflect.ValueOf(&k).Elem(), key); !ok || len(rest) > 0 {
		return fmt.Errorf("the key is not a %s", reflect.TypeFor[K]())
	}
	if err := t.row.Read(new(codec.Reader), stored, reflect.ValueOf(&v).Elem()); err != nil {
		return fmt.Errorf("the row is not a %s: %w", reflect.TypeFor[V](), err)
	}
	return nil
}

func (t *table[K, V]) appendLine(dst, key, stored []byte) []byte {
	var k K
	var v V
	_, readable := t.key.Read(reflect.ValueOf(&k).Elem(), key)
	dst = appendExact(dst, "key", k, readable, key, t.keyFromJSON)
	readable = t.row.Read(new(codec.Reader), stored, reflect.ValueOf(&v).Elem()) == nil
	return appendExact(dst, "row", v, readable, stored, t.rowFromJSON)
}

// appendExact appends a value as JSON if that is exactly what is stored, and otherwise the stored bytes.
func appendExact(dst []byte, name string, value any, readable bool, stored []byte, parse func(json.RawMessage) ([]byte, error)) []byte {
	if readable {
		var text []byte
		converted, err := values.Of(value)
		if err == nil {
			text, err = converted.AppendJSON(nil)
		}
		if err == nil {
			var again []byte
			if again, err = parse(text); err == nil && bytes.Equal(again, stored) {
				return append(fmt.Appendf(dst, ",%q:", name), text...)
			}
		}
	}
	return fmt.Appendf(dst, ",%q:%q", "stored_"+name, base64.StdEncoding.EncodeToString(stored))
}

// exportRows calls write with a line of JSON for each row of the state, in the order of the tables and their keys.
func exportRows(view *View, write func(line []byte) error) error {
	if err := exportRange(view, prefixRange(rawTable.prefix), write); err != nil {
		return err
	}
	return exportRange(view, keyRange{[]byte{1}, bytes.Repeat([]byte{0xff}, tableNameMax+1)}, write)
}

func exportRange(view *View, within keyRange, write func(line []byte) error) error {
	var line []byte
	t := rawTable
	for stateKey, stored := range view.unexpired(view.state.Scan(within.start, within.end)) {
		if !bytes.HasPrefix(stateKey, []byte(t.prefix)) {
			name, _, _ := strings.Cut(string(stateKey), "\x00")
			if t = view.service.table(name); t == nil {
				return Errorf(CodeInvalid, "there are rows of the table %q, which this program does not have: use the one that wrote them", name)
			}
		}
		var err error
		if line, err = t.appendRow(line[:0], view, stateKey, stored); err != nil {
			return err
		}
		if err := write(append(line, '\n')); err != nil {
			return err
		}
	}
	return nil
}

// appendRow appends a row of the table as a JSON object.
func (t *tableInfo) appendRow(dst []byte, view *View, stateKey, stored []byte) ([]byte, error) {
	dst, err := values.Bytes(t.name).AppendJSON(append(dst, `{"table":`...))
	if err != nil {
		return nil, err
	}
	dst = t.json.appendLine(dst, stateKey[len(t.prefix):], stored)
	if expires := view.expiry(stateKey); !expires.IsZero() {
		dst = fmt.Appendf(dst, `,"expires":%q`, expires.Format(time.RFC3339Nano))
	}
	return append(dst, '}'), nil
}

// tableRows yields the stored key and the JSON of each row of a table that the user may read, from a stored key on.
func tableRows(view *View, name string, from []byte, yield func(key, line []byte) bool) error {
	t := view.service.table(name)
	if !view.service.hasTable(name) || t.indirectBytes != nil { // the rows of an indirect table are parts of others, and have no rights
		return Errorf(CodeNotFound, "there is no table %.64q", name)
	}
	within := prefixRange(t.prefix)
	within.start = append([]byte(t.prefix), from...)
	for stateKey, stored := range view.unexpired(view.scan(t, within, false)) {
		line, err := t.appendRow(nil, view, stateKey, stored)
		if err != nil || !yield(stateKey[len(t.prefix):], line) {
			return err
		}
	}
	return nil
}

// tableNames returns the tables for tableRows.
func tableNames(s *Service) []string {
	names := []string{}
	for _, name := range s.tableNames() {
		if s.table(name).indirectBytes == nil {
			names = append(names, name)
		}
	}
	return names
}

// importRow stores the row in a line of exportRows, unless it has expired.
func importRow(tx *Tx, line []byte) error {
	given, err := jsonwire.Object(line)
	if err != nil {
		return err
	}
	var fields lineFields
	key, row := given["key"], given["row"]
	delete(given, "key")
	delete(given, "row")
	rest, err := json.Marshal(given)
	if err == nil {
		d := json.NewDecoder(bytes.NewReader(rest))
		d.DisallowUnknownFields()
		err = d.Decode(&fields)
	}
	if err != nil {
		return err
	}
	t := tx.service.table(fields.Table)
	switch {
	case t == nil:
		return fmt.Errorf("there is no table %.64q in the service %s", fields.Table, tx.service.name)
	case (key == nil) == (fields.StoredKey == nil) || (row == nil) == (fields.StoredRow == nil):
		return errors.New("a line needs table, key and row")
	case t == rawTable && key == nil && len(fields.StoredKey) == 0:
		return errors.New("a raw key must not be empty")
	}
	if key != nil {
		if fields.StoredKey, err = t.json.keyFromJSON(key); err != nil {
			return fmt.Errorf("table %s: %w", t.name, err)
		}
	}
	if row != nil {
		if fields.StoredRow, err = t.json.rowFromJSON(row); err != nil {
			return fmt.Errorf("table %s: %w", t.name, err)
		}
	}
	if err := t.json.check(fields.StoredKey, fields.StoredRow); err != nil {
		return fmt.Errorf("table %s: %w", t.name, err)
	}
	var expiry time.Time
	if fields.Expires != nil {
		expiry = *fields.Expires
	}
	stateKey := append([]byte(t.prefix), fields.StoredKey...)
	if _, found := tx.get(stateKey); found {
		return fmt.Errorf("table %s has a row with this key already", t.name)
	}
	old := tx.beforeWrite(t, stateKey)
	tx.setWithExpiry(stateKey, fields.StoredRow, expiry)
	tx.afterWrite(old)
	return nil
}
