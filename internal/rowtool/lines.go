package rowtool

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strconv"

	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/rowtool/rowjson"
	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/internal/types/codec"
	"github.com/quorate/quorate/internal/types/gotype"
)

// This file reads and writes the lines of single rows.

// DecodeLine checks the types in a line of ExportRows, which may lack the row. version applies if the line has none; 0 is the
// newest. The error wraps ErrNoRow for a link or a dropped table. If only the row is invalid, the result has its key.
func DecodeLine(s *core.Service, line []byte, version int) (core.Row, error) {
	return decodeLine(s, line, version, false, nil)
}

// DecodeTyped is DecodeLine for a key and a row that an operator has typed. They are read as arguments are, so the refusal of
// an unmarshaler stands.
func DecodeTyped(s *core.Service, line []byte, version int) (core.Row, error) {
	return decodeLine(s, line, version, true, nil)
}

// DecodeComplete is DecodeLine for an exported line, whose row must have no gaps but those of an older release.
func DecodeComplete(s *core.Service, line []byte, gaps *args.Gaps) (core.Row, error) {
	return decodeLine(s, line, 1, false, gaps)
}

func decodeLine(s *core.Service, line []byte, version int, typed bool, gaps *args.Gaps) (row core.Row, err error) {
	fields, key, content, err := rowjson.Split(line)
	if err != nil {
		return row, err
	}
	fields.Typed, fields.Gaps = typed, gaps
	t := tableOf(s, fields.Table)
	switch {
	case fields.Table == "", (key == nil) == (fields.StoredKey == nil):
		return row, errors.New("a line needs a table and one key")
	case fields.Table == linksTable, t.isDropped():
		return row, core.Errorf(core.CodeNotFound, "table %q is dropped or internal: %w", fields.Table, core.ErrNoRow)
	case !t.Retired && !t.Raw && !s.HasTable(fields.Table):
		return row, core.Errorf(core.CodeNotFound, "service %s has no table %.64q; its tables are %q", s.Name(), fields.Table, core.RowTables(s))
	case t.Raw && len(fields.StoredKey) == 0:
		return row, errors.New("a raw key needs stored_key")
	}
	if key != nil {
		if fields.StoredKey, err = t.parseKey(key, fields.Origin()); err != nil {
			return row, err
		}
	}
	row = core.Row{Table: t.Name, Key: append([]byte(t.Prefix), fields.StoredKey...), Indirect: t.Indirect, Record: t.Record}
	if len(row.Key) > core.KeyBytesMax && core.CountedKeyBytes(row.Key) > core.KeyBytesMax {
		return row, core.Errorf(core.CodeTooLarge, "a key of %d bytes is over the limit of %d", len(row.Key), core.KeyBytesMax)
	}
	if content == nil && fields.StoredRow == nil {
		return row, nil
	}
	if row.Expiry, err = rowjson.ParseExpiry(fields.Expires); err != nil {
		return row, fmt.Errorf(`field "expires" %w`, err)
	}
	if row.Record && fields.StoredRow == nil && content[0] != '{' && content[0] != '[' {
		return row, errors.New(`a row is an object, such as {"value":"green"} or {"list":["a","b"]}`)
	}
	if fields.StoredRow == nil {
		fields.Version = cmp.Or(fields.Version, version, t.Version)
	}
	_, row.Stored, err = t.decodeRow(s, &fields, nil, content)
	return row, err
}

// parseKey is ParseKey, but also accepts {"stored_key":"…"}, and a number for a string, whose quotes a shell has removed.
func (t *table) parseKey(raw json.RawMessage, origin args.Origin) ([]byte, error) {
	if _, err := strconv.ParseFloat(string(raw), 64); err == nil && t.KeyType != nil && t.KeyType.Kind() == reflect.String {
		if key, err := t.json.ParseKey(strconv.AppendQuote(nil, string(raw)), origin); err == nil {
			return key, nil
		}
	}
	key, err := t.json.ParseKey(raw, origin)
	var object map[string][]byte
	if err != nil && json.Unmarshal(raw, &object) == nil && len(object) == 1 && object["stored_key"] != nil {
		return object["stored_key"], nil
	}
	return key, err
}

// NameRow names a row in a message.
func NameRow(s *core.Service, row core.Row) string {
	t := tableOf(s, row.Table)
	return t.RowName(row.Key)
}

// KeyText returns a stored key of a table as JSON, in the form that DecodeLine accepts. Quorate's own records
// and raw keys have the table "", and their keys are quoted Go strings.
func KeyText(s *core.Service, table string, key []byte) string {
	t := tableOf(s, table)
	return t.KeyText(append([]byte(t.Prefix), key...))
}

// ShowRow returns the line of an existing row. partial means that the row can be decoded, but its JSON would lose something.
func ShowRow(s *core.Service, row core.Row) (line []byte, partial bool) {
	t := tableOf(s, row.Table)
	stored, note := row.Stored, ""
	if t.RowType != nil {
		t, stored, note = t.readable(row.Stored)
	}
	line = t.appendRow(nil, row.Key, stored, row.Expiry, rowjson.ForInput)
	if fields, _, _, _ := rowjson.Split(line); fields.StoredRow != nil && note == "" && t.RowType != nil && !row.Record {
		partial, note = true, "JSON cannot express all of this row"
	}
	if note != "" {
		text, _ := json.Marshal(note) // a string always has JSON
		line = fmt.Appendf(line[:len(line)-1], `,"note":%s}`, text)
	}
	return line, partial
}

// ShowKey returns the JSON of a key of the state that belongs to a table, as package rows takes it.
func ShowKey(s *core.Service, table string, stateKey []byte) string {
	t := tableOf(s, table)
	return t.KeyText(stateKey)
}

// ShowStored returns the line of a row that any member has stored, without its expiry.
func ShowStored(s *core.Service, table string, stateKey, stored []byte) string {
	t := tableOf(s, table)
	if t.RowType != nil {
		t, stored, _ = t.readable(stored)
	}
	name, _ := json.Marshal(table) // a string always has JSON
	line := fmt.Appendf(nil, `{"table":%s`, name)
	if t.Version > 1 {
		line = fmt.Appendf(line, `,"version":%d`, t.Version)
		_, stored = codec.SplitVersion(stored)
	}
	return string(t.json.AppendLine(line, stateKey[min(len(t.Prefix), len(stateKey)):], stored, rowjson.ForExport)) + "}"
}

// ShowVisible is ShowRow for a user who may only read rows. The line has no hidden field, and so cannot always be restored.
// found is the result of core.FindRow for at, and has no line if it is no row.
func ShowVisible(s *core.Service, at, found core.Row) ([]byte, error) {
	if err := tableOf(s, at.Table).checkVisible(); err != nil || found.Stored == nil {
		return nil, err
	}
	return tableOf(s, found.Table).visibleLine(found, rowjson.ForInput), nil
}

// checkVisible returns an error if naming a key of the table, or a position in it, would reveal a hidden field.
func (t *table) checkVisible() error {
	if t.Indirect || t.Raw || t.KeyType != nil && gotype.HasHidden(t.KeyType) {
		return core.Errorf(core.CodeForbidden, "table %q is internal, or its keys have hidden fields, so its rows need +@admin", t.Name)
	}
	return nil
}

func (t *table) visibleLine(row core.Row, p rowjson.Purpose) []byte {
	stored, note := row.Stored, ""
	if t.RowType != nil {
		t, stored, note = t.readable(stored)
	}
	if t.Version > 1 {
		_, stored = codec.SplitVersion(stored)
	}
	line := endLine(t.json.AppendVisible(t.beginLine(nil), row.Key[len(t.Prefix):], stored, p), row.Expiry)
	if note != "" { // its cause may quote the row
		line = append(line[:len(line)-1], `,"note":"this release cannot read the row"}`...)
	}
	return line
}

// CheckStored returns a row of DecodeLine that has been outside the node as stored bytes, or an error if no line can have given it.
func CheckStored(s *core.Service, row core.Row) (core.Row, error) {
	t := tableOf(s, row.Table)
	key, isInTable := bytes.CutPrefix(row.Key, []byte(t.Prefix))
	if !isInTable || t.isDropped() || !t.Retired && !t.Raw && !s.HasTable(row.Table) {
		return row, fmt.Errorf("service %s has no table %.64q with such a key", s.Name(), row.Table)
	}
	row.Indirect, row.Record = t.Indirect, t.Record
	if row.Stored == nil { // an empty row is no deletion
		row.Stored = []byte{}
	}
	version, content := 1, row.Stored
	if t.RowType != nil {
		version, content = codec.SplitVersion(row.Stored)
	}
	typed := t
	if t.Version > 1 || version > 1 {
		typed = t.atVersion(version)
	}
	if typed == nil {
		return row, fmt.Errorf("the row has version %d, which this release cannot convert", version)
	}
	return row, typed.json.Check(key, content, s.SizeLimit())
}
