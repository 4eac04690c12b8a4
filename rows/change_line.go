package rows

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/rowtool"
	"github.com/quorate/quorate/internal/rowtool/rowjson"
	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/internal/types/codec"
	"github.com/quorate/quorate/internal/types/jsonwire"
)

// This file has the format of a line in a file of changes. A put has the members of an exported line, so it loses nothing.

// The values of the member op.
const (
	opPatch  = "patch"
	opPut    = "put"
	opDelete = "delete"
)

// changeLine is a line in a file of changes.
type changeLine struct {
	op     string
	key    Key
	change Change
	stored storedForm
	// parts has the stored key and the stored row of each part of a large collection.
	parts [][2][]byte
	// undoes is the mark of a line in an undo.
	undoes string
}

// parseChange reads a line. An ignored member could be meant as a safeguard, so there must be none.
func parseChange(text []byte) (*changeLine, error) {
	given, err := jsonwire.Object(text)
	if err != nil {
		return nil, err
	}
	c := new(changeLine)
	for _, name := range slices.Sorted(maps.Keys(given)) {
		switch into := c.member(name).(type) {
		case nil:
			return nil, fmt.Errorf("field %.64q is not known: a change has op, table, key, row, if, if_line, if_absent, expires, version and overwrite", name)
		case *json.RawMessage:
			*into = given[name]
		default:
			if raw := given[name]; string(raw) == "null" || string(raw) == `""` || json.Unmarshal(raw, into) != nil { // jq prints null for a misspelled name
				return nil, fmt.Errorf("field %q cannot be %.64s", name, raw)
			}
		}
	}
	return c, c.validate()
}

// member returns a pointer to the field for a member, or nil.
func (c *changeLine) member(name string) any {
	switch name {
	case "op":
		return &c.op
	case "table":
		return &c.key.Table
	case "key":
		return &c.key.Key
	case "row":
		return &c.change.Row
	case "version":
		return &c.change.Version
	case "expires":
		return &c.change.Expires
	case "overwrite":
		return &c.change.Overwrite
	case "if":
		return &c.change.If
	case "if_line":
		return &c.change.IfLine
	case "if_absent":
		return &c.change.IfAbsent
	case "stored_key":
		return &c.stored.StoredKey
	case "stored_row":
		return &c.stored.StoredRow
	case "row_sum":
		return &c.stored.RowSum
	case "parts":
		return &c.parts
	case "undoes":
		return &c.undoes
	case "own_json", "note": // from a line of Get
		return new(json.RawMessage)
	}
	return nil
}

func (c *changeLine) validate() error {
	hasStoredRow := c.stored.StoredRow != nil || c.parts != nil
	switch {
	case c.op == "":
		return errors.New(`field "op" is missing: give patch, put or delete; rows restore reads rows without it`)
	case c.op == opPatch && hasStoredRow:
		return errors.New("a patch has no stored_row: it keeps what JSON does not show")
	case c.op == opPatch:
		return c.change.validatePatch()
	case c.op == opPut && c.stored.StoredRow != nil:
		return c.change.validate(true)
	case c.op == opPut:
		return c.change.validatePut()
	case c.op != opDelete:
		return fmt.Errorf(`field "op" is %.40q, not patch, put or delete`, c.op)
	case hasStoredRow || c.change.Row != nil || c.change.Expires != "" || c.change.Version != 0 || c.change.Overwrite:
		return errors.New(`a delete has only table, key and a condition: write the expected row as "if", or its whole line as "if_line"`)
	}
	return c.change.validate(false)
}

// putLine returns the line that puts a row, without its condition and its closing brace. replaced may be no row.
func (e *Editor) putLine(row, replaced core.Row) []byte {
	shown, _ := rowtool.ShowRow(e.service(), row)
	fields, _, content, _ := rowjson.Split(shown) // ShowRow has written it
	line := append([]byte(`{"op":"put",`), shown[1:len(shown)-1]...)
	if fields.Version == 0 && fields.StoredRow == nil && core.LayoutOf(e.service(), row.Table).Version > 1 {
		line = append(line, `,"version":1`...)
	}
	if row.Expiry.IsZero() && !replaced.Expiry.IsZero() {
		line = append(line, `,"expires":"never"`...)
	}
	// Only where the put needs it, since the option also accepts an edit that drops a field.
	isIncomplete := fields.StoredRow == nil && (string(content) == "null" || e.checkComplete(row, Change{Row: content}, replaced) != nil)
	if isIncomplete || e.isPartial(replaced) {
		line = append(line, `,"overwrite":true`...)
	}
	return line
}

// isPartial reports whether a row exists, and has more than its JSON shows.
func (e *Editor) isPartial(row core.Row) bool {
	if row.Stored == nil {
		return false
	}
	_, partial := e.show(row)
	return partial
}

// expecting returns the member of a line that expects a stored row, or that there is none.
func (e *Editor) expecting(row core.Row) []byte {
	if row.Stored == nil {
		return []byte(`,"if_absent":true`)
	}
	line, _ := rowtool.ShowRow(e.service(), row)
	return append([]byte(`,"if_line":`), line...)
}

// errNoUndo continues the name of a row.
var errNoUndo = errors.New("cannot be undone, because no line holds all of the row, as for a large collection: make this change without an undo")

// expectingNew is expecting for a row that has yet to be stored. A key of package kv gets its revision only then.
func (e *Editor) expectingNew(row core.Row) ([]byte, error) {
	if row.Stored == nil || !row.Record {
		return e.expecting(row), nil
	}
	members, err := jsonwire.Object(e.rowJSON(row))
	if err != nil || members["stored_row"] != nil {
		return nil, errNoUndo
	}
	delete(members, "revision")
	return append([]byte(`,"if":`), args.ObjectOf(members)...), nil
}

// rowJSON returns the member row of the line of a row, or its whole line if it has only stored bytes. It returns nil for no row.
func (e *Editor) rowJSON(row core.Row) []byte {
	if row.Stored == nil {
		return nil
	}
	line, _ := rowtool.ShowRow(e.service(), row)
	if fields, _, content, _ := rowjson.Split(line); content != nil && (fields.StoredRow == nil || !row.Record) {
		return content
	}
	return line
}

// keyLine returns the beginning of the line of a patch or a delete.
func (e *Editor) keyLine(op string, row core.Row) []byte {
	line := jsonwire.AppendQuoted(fmt.Appendf(nil, `{"op":%q,"table":`, op), row.Table)
	if table := core.LayoutOf(e.service(), row.Table); table.Raw {
		return rowjson.Untyped{}.AppendKey(line, row.Key[len(table.Prefix):], rowjson.ForInput)
	}
	return fmt.Appendf(line, `,"key":%s`, rowtool.ShowKey(e.service(), row.Table, row.Key))
}

// undoLine returns the line that undoes an effect, without its closing brace. Its condition keeps it from undoing a later change.
func (e *Editor) undoLine(done *effect) ([]byte, error) {
	if done.isUndoneByPatch() {
		line := e.keyLine(opPatch, done.row)
		if version, _ := codec.SplitVersion(done.row.Stored); version > 1 {
			line = fmt.Appendf(line, `,"version":%d`, version)
		}
		// A marshaler may have indented its JSON, and a line must not end early.
		compact := bytes.NewBuffer(append(line, `,"row":`...))
		err := json.Compact(compact, done.difference.Before)
		compact.WriteString(`,"if":`)
		err = cmp.Or(err, json.Compact(compact, done.difference.After))
		return compact.Bytes(), err
	}
	condition, err := e.expectingNew(done.row)
	if err != nil {
		return nil, err
	}
	if done.found.Stored == nil {
		return append(e.keyLine(opDelete, done.row), condition...), nil
	}
	shown, _ := rowtool.ShowRow(e.service(), done.found)
	_, errDecode := rowtool.DecodeLine(e.service(), shown, 1)
	_, errParts := openRecord(e.db.Service(), done.found, nil)
	// A migration that moves the row gives it another key, for which no line of the old table can have a condition.
	isMoved := done.row.Stored != nil && !bytes.Equal(done.row.Key, done.found.Key)
	if errDecode != nil || errParts != nil || isMoved {
		return nil, errNoUndo
	}
	return append(e.putLine(done.found, done.row), condition...), nil
}
