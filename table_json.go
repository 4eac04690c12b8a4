package quorate

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/base/level"
	"github.com/quorate/quorate/internal/engine"
	"github.com/quorate/quorate/internal/text/notation"
	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/internal/types/codec"
	"github.com/quorate/quorate/internal/types/gotype"
	"github.com/quorate/quorate/internal/types/jsonwire"
	"github.com/quorate/quorate/internal/types/schema"
	"github.com/quorate/quorate/values"
)

// A row as a line of JSON, outside its cluster:
//
//	{"table":"accounts","key":"ann","row":{"owner":"Ann","balance":300},"expires":"2026-12-24T18:00:00Z"}
//
// The key and the row are as in the arguments of operations. What these cannot express is stored_key and
// stored_row, with the stored bytes in base64: a list in a Value, for instance, or fields that only a newer
// release knows, or a table that the service does not have. So nothing is lost.
//
// A table whose version is above 1 has "version" too. Rows are exported as the service reads them, after all
// its migrations, and a row of an older version or of a table that is moved is converted when it is imported.
//
// From cluster level 2 on, a row that is an engine.TextRow has a form of its own.
//
// A line has "own_json":true if its types are written by their marshaling methods. Release v0.2.0 wrote their plain form,
// which may look the same and mean something else. So in a line without it, the plain form comes first.

// purpose says what a line is for.
type purpose uint8

const (
	// forExport loses nothing.
	forExport purpose = iota
	// forFirstLevel is forExport without the form of an engine.TextRow, which release v0.2.0 cannot read.
	forFirstLevel
	// forDisplay omits what marshalers and tags hide.
	forDisplay
)

// lineFields are the fields of a line that do not depend on the types of the table.
type lineFields struct {
	Table     string `json:"table"`
	Version   int    `json:"version"`
	OwnJSON   bool   `json:"own_json"`
	StoredKey []byte `json:"stored_key"`
	StoredRow []byte `json:"stored_row"`
	// Expires is parsed by parseExpiry.
	Expires json.RawMessage `json:"expires"`
}

// jsonTable converts the rows of a table to JSON and back.
type jsonTable interface {
	// appendKey appends the field of a key, with a comma before it.
	appendKey(dst, key []byte, p purpose) []byte
	// appendLine appends the fields of a row, each with a comma before it.
	appendLine(dst, key, stored []byte, p purpose) []byte
	// keyFromJSON and rowFromJSON return what is stored for the JSON of a key or a row.
	keyFromJSON(raw json.RawMessage, own bool) ([]byte, error)
	rowFromJSON(raw json.RawMessage, own bool) ([]byte, error)
	// check returns an error if the table cannot read what is stored.
	check(key, stored []byte, sizeLimit int) error
}

// typedTable is the jsonTable of rows whose types are known.
type typedTable struct {
	keyType, rowType reflect.Type
	key              codec.Key
	row              codec.Row
}

// fromJSON returns a value of a type from JSON, as for a field in the arguments of an operation, but missing fields are zero.
func fromJSON(t reflect.Type, field string, raw json.RawMessage, own bool) (reflect.Value, error) {
	arguments := reflect.StructOf([]reflect.StructField{{Name: field, Type: t}})
	c, err := args.CodecOf(arguments)
	if err != nil {
		return reflect.Value{}, err
	}
	value := reflect.New(arguments).Elem()
	return value.Field(0), c.ReadStored(value, map[string]json.RawMessage{strings.ToLower(field): raw}, !own)
}

func (t *typedTable) keyFromJSON(raw json.RawMessage, own bool) (key []byte, err error) {
	value, err := fromJSON(t.keyType, "Key", raw, own)
	if err != nil {
		return nil, err
	}
	defer gotype.Recover(&err)
	if string(raw) == "null" && !isWrittenAsNull(value.Interface()) {
		return nil, errors.New(`field "key" is null`)
	}
	return t.key.Append(nil, value), nil
}

// isWrittenAsNull reports whether the JSON of a value is null, by its marshaling methods or in its plain form.
func isWrittenAsNull(value any) bool {
	for _, convert := range []func(any) (Value, error){values.Show, values.Of} {
		if converted, err := convert(value); err == nil {
			if text, _ := converted.AppendJSON(nil); string(text) == "null" {
				return true
			}
		}
	}
	return false
}

func (t *typedTable) rowFromJSON(raw json.RawMessage, own bool) ([]byte, error) {
	value := reflect.New(t.rowType).Elem()
	var err error
	if row, ok := value.Addr().Interface().(engine.TextRow); ok && raw[0] == '{' {
		err = row.ParseRow(engine.RowText(raw))
	} else {
		value, err = fromJSON(t.rowType, "Row", raw, own)
	}
	if err != nil {
		return nil, err
	}
	return t.row.Append(nil, value, nil)
}

func (t *typedTable) check(key, stored []byte, sizeLimit int) error {
	k, v := reflect.New(t.keyType).Elem(), reflect.New(t.rowType).Elem()
	if rest, ok := t.key.Read(k, key); !ok || len(rest) > 0 {
		return fmt.Errorf("the key is not a %s", t.keyType)
	}
	if err := t.row.Read(new(codec.Reader), stored, v); err != nil {
		return fmt.Errorf("the row is not a %s: %w", t.rowType, err)
	}
	if row, ok := v.Addr().Interface().(engine.TextRow); ok {
		return row.CheckRow(key, sizeLimit)
	}
	return nil
}

func (t *typedTable) appendKey(dst, key []byte, p purpose) []byte {
	k := reflect.New(t.keyType).Elem()
	parseKey := t.keyFromJSON
	if p == forDisplay && !gotype.ShownAsStored(t.keyType) {
		parseKey = nil
	}
	_, readable := t.key.Read(k, key)
	return appendExact(dst, "key", k.Interface(), readable, key, parseKey)
}

func (t *typedTable) appendLine(dst, key, stored []byte, p purpose) []byte {
	v := reflect.New(t.rowType).Elem()
	ownKey, ownRow := !gotype.ShownAsStored(t.keyType), !gotype.ShownAsStored(t.rowType)
	parseRow := t.rowFromJSON
	if p == forDisplay && ownRow {
		parseRow = nil
	}
	if p != forDisplay && (ownKey || ownRow) {
		dst = append(dst, `,"own_json":true`...)
	}
	dst = t.appendKey(dst, key, p)
	readable := t.row.Read(new(codec.Reader), stored, v) == nil
	if row, ok := v.Addr().Interface().(engine.TextRow); ok && readable && p == forExport {
		if text := row.FormatRow(); text != nil {
			if again, err := parseRow(json.RawMessage(text), true); err == nil && bytes.Equal(again, stored) {
				return append(append(dst, `,"row":`...), text...)
			}
		}
	}
	return appendExact(dst, "row", v.Interface(), readable, stored, parseRow)
}

// appendExact appends a value as JSON if that is exactly what is stored, and otherwise the stored bytes. Without
// parse, the JSON need not be exact, and null replaces the stored bytes, which may have secrets.
func appendExact(dst []byte, name string, value any, readable bool, stored []byte, parse func(json.RawMessage, bool) ([]byte, error)) []byte {
	if readable {
		var text []byte
		converted, err := values.Show(value)
		if err == nil {
			text, err = converted.AppendJSON(nil)
		}
		again := stored
		if err == nil && parse != nil {
			again, err = parse(text, true)
		}
		if err == nil && bytes.Equal(again, stored) {
			return append(fmt.Appendf(dst, ",%q:", name), text...)
		}
	}
	if parse == nil {
		return fmt.Appendf(dst, ",%q:null", name)
	}
	return fmt.Appendf(dst, ",%q:%q", "stored_"+name, base64.StdEncoding.EncodeToString(stored))
}

// exportRows calls write with a line of JSON for each row of the state, in the order of the tables and their keys.
func exportRows(view *View, write func(line []byte) error) error {
	if err := exportRange(view, prefixRange(rawTable.prefix), write); err != nil {
		return err
	}
	if err := exportRange(view, keyRange{[]byte{1}, bytes.Repeat([]byte{0xff}, tableNameMax+1)}, write); err != nil {
		return err
	}
	return exportLinks(view, write)
}

func exportRange(view *View, within keyRange, write func(line []byte) error) error {
	var line []byte
	t := rawTable
	var retired *route // of t
	form := forExport
	if view.at.Level <= level.First {
		form = forFirstLevel
	}
	for stateKey, stored := range view.unexpired(view.state.Scan(within.start, within.end)) {
		if !bytes.HasPrefix(stateKey, []byte(t.prefix)) {
			name, _, _ := strings.Cut(string(stateKey), "\x00")
			if t, retired = view.service.storedTable(name); t == nil {
				return Errorf(CodeInternal, "the key %.64q belongs to no table", stateKey)
			}
		}
		var err error
		if retired == nil || retired.chain.table != nil {
			line, err = t.appendExported(line[:0], view, retired, stateKey, stored, form)
		} else if stage, _ := schema.StageOf(view.state, t.recordKey); stage == schema.Retiring {
			continue // a part of the table is deleted already
		} else {
			line, err = untypedTable(t.name).appendRow(line[:0], view, stateKey, stored, view.expiry(stateKey), form)
		}
		if err != nil {
			return err
		}
		if len(line) == 0 { // the row is dropped
			continue
		}
		if err := write(append(line, '\n')); err != nil {
			return err
		}
	}
	return nil
}

// appendExported appends a row as it will be after all migrations. A row that they fail on keeps its table and its version,
// so that it can be corrected, and does not withhold the other rows of a backup.
func (t *tableInfo) appendExported(dst []byte, view *View, retired *route, stateKey, stored []byte, p purpose) (line []byte, err error) {
	expiry := view.expiry(stateKey)
	failed := view.attempt(func() {
		if retired == nil {
			line, err = t.appendRow(dst, view, stateKey, stored, expiry, p)
		} else {
			line, err = retired.appendMoved(dst, view, stateKey, stored, p)
		}
	})
	if failed == nil || t.rowType == nil {
		return line, cmp.Or(failed, err)
	}
	t, stored, _ = t.readable(stored)
	return t.appendRow(dst, view, stateKey, stored, expiry, p)
}

// storedTable returns the table that converts the rows under a name, and the declaration that retires it, if any.
// The rows of a table that the service does not have keep their stored bytes. It returns nil for an invalid name.
func (s *Service) storedTable(name string) (*tableInfo, *route) {
	if m := s.retired[name]; m != nil {
		return m.from, m
	}
	if t := s.table(name); t != nil {
		return t, nil
	}
	return untypedTable(name), nil
}

// appendRow appends a row of the table as a JSON object.
func (t *tableInfo) appendRow(dst []byte, view *View, stateKey, stored []byte, expires time.Time, p purpose) ([]byte, error) {
	dst, err := values.Bytes(t.name).AppendJSON(append(dst, `{"table":`...))
	if err != nil {
		return nil, err
	}
	if t.version > 1 {
		dst = fmt.Appendf(dst, `,"version":%d`, t.version)
		stored = t.currentRow(view, stateKey, stored)
	}
	dst = t.json.appendLine(dst, stateKey[len(t.prefix):], stored, p)
	if !expires.IsZero() {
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
		line, err := t.appendRow(nil, view, stateKey, stored, view.expiry(stateKey), forDisplay)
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

// splitLine returns the fields of a line. key and row are nil if the line does not have them as JSON.
func splitLine(line []byte) (fields lineFields, key, row json.RawMessage, err error) {
	given, err := jsonwire.Object(line)
	if err != nil {
		return fields, nil, nil, err
	}
	if given["table"] == nil && (given["value"] != nil || given["then"] != nil) {
		return fields, nil, nil, errors.New("this is the output of export, which import reads; restore reads the output of backup rows")
	}
	key, row = given["key"], given["row"]
	delete(given, "key")
	delete(given, "row")
	delete(given, "note") // showRow adds these two for the reader
	delete(given, "visible")
	rest, err := json.Marshal(given)
	if err == nil {
		d := json.NewDecoder(bytes.NewReader(rest))
		d.DisallowUnknownFields()
		err = d.Decode(&fields)
	}
	return fields, key, row, err
}

// importRow stores the row in a line of exportRows. It returns engine.ErrExpired instead if the row has expired.
func importRow(tx *Tx, line []byte) error {
	fields, key, row, err := splitLine(line)
	if err != nil {
		return err
	}
	t, retired := tx.service.storedTable(fields.Table)
	switch {
	case fields.Table == "", (key == nil) == (fields.StoredKey == nil), (row == nil) == (fields.StoredRow == nil):
		return errors.New("a line needs table, key and row")
	case fields.Table == linksTable && key == nil && row == nil:
		return importLink(tx, fields.StoredKey, fields.StoredRow)
	case retired != nil && retired.chain.table == nil && (key != nil || row != nil):
		return engine.ErrNoRow
	case t == nil, tx.service.table(fields.Table) == nil && retired == nil && (key != nil || row != nil):
		return fmt.Errorf("there is no table %.64q in the service %s: if it was renamed, moved or dropped, use a release with that declaration", fields.Table, tx.service.name)
	case t == rawTable && key == nil && len(fields.StoredKey) == 0:
		return errors.New("a raw key must not be empty")
	}
	stateKey, stored, err := t.parseRow(&tx.View, &fields, key, row)
	if err != nil {
		return fmt.Errorf("table %s: %w", t.name, err)
	}
	if retired != nil && stored != nil {
		t, stateKey, stored = retired.imported(&tx.View, stateKey, stored)
	}
	if stored == nil && tx.chainOf(t) != nil {
		return engine.ErrNoRow
	}
	expiry, err := parseExpiry(fields.Expires)
	if err != nil {
		return fmt.Errorf(`field "expires" %w`, err)
	}
	if _, found := tx.get(stateKey); found {
		return fmt.Errorf("table %s has a row with this key already", t.name)
	}
	if !expiry.IsZero() && !expiry.After(tx.Now()) {
		return engine.ErrExpired
	}
	var old *indexedRow
	if retired == nil || t != retired.from {
		old = tx.beforeWrite(t, stateKey)
	}
	tx.setWithExpiry(stateKey, stored, expiry)
	tx.afterWrite(old)
	return nil
}

// parseExpiry returns the time in the field "expires", or the zero time if there is none.
func parseExpiry(raw json.RawMessage) (time.Time, error) {
	if raw == nil || string(raw) == "null" {
		return time.Time{}, nil
	}
	if raw[0] != '"' {
		return time.Time{}, fmt.Errorf(`is %s, not a time such as "2026-12-24T18:00:00Z"`, jsonwire.Describe(raw))
	}
	text, err := jsonwire.Text(raw)
	if err != nil {
		return time.Time{}, err
	}
	expiry, err := notation.Time(text)
	switch {
	case err != nil:
		return expiry, fmt.Errorf("is %.40q, which %w", text, err)
	case notation.EpochUnit(expiry.UnixMilli()) == time.Second:
		return expiry, fmt.Errorf("is %.40q, which looks like seconds since 1970 that were mistaken for milliseconds", text)
	}
	return expiry, nil
}

// parseRow returns what the table stores for the key and the row of a line. Either is nil if the line has it as bytes.
// stored is nil if a migration drops the row.
func (t *tableInfo) parseRow(view *View, fields *lineFields, key, row json.RawMessage) (stateKey, stored []byte, err error) {
	stateKey, stored, err = t.decodeRow(view.service, fields, key, row)
	if err == nil && t.version > 1 {
		stored = t.current(view, stateKey, stored)
		t.checkConverted(view, stateKey, stateKey, stored)
	}
	return stateKey, stored, err
}

// decodeRow is parseRow, but the row keeps the version of its line.
func (t *tableInfo) decodeRow(s *Service, fields *lineFields, key, row json.RawMessage) (stateKey, stored []byte, err error) {
	if fields.Version == 0 && t.rowType != nil { // a release without the table exports the version as a part of the row
		fields.Version, fields.StoredRow = codec.SplitVersion(fields.StoredRow)
	}
	version := cmp.Or(fields.Version, 1)
	typed := t.atVersion(version)
	if typed == nil {
		return nil, nil, fmt.Errorf(`the row has version %d, which this release cannot convert: a row in its current form needs "version":%d`, version, t.version)
	}
	storedKey, stored := fields.StoredKey, fields.StoredRow
	if key != nil {
		if storedKey, err = typed.json.keyFromJSON(key, fields.OwnJSON); err != nil {
			return nil, nil, err
		}
	}
	if row != nil {
		if stored, err = typed.json.rowFromJSON(row, fields.OwnJSON); err != nil {
			return nil, nil, err
		}
	}
	if err := typed.json.check(storedKey, stored, s.SizeLimit()); err != nil {
		return nil, nil, err
	}
	stateKey = append([]byte(t.prefix), storedKey...)
	if t.version > 1 {
		stored = append(codec.AppendVersion(nil, version), stored...)
	}
	return stateKey, stored, nil
}
