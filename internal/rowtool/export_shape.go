package rowtool

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"

	"github.com/quorate/quorate/internal/types/gotype"
	"github.com/quorate/quorate/internal/types/shape"
)

// A row with a hidden field is exported as its stored bytes, which have no names. So the first such line of a table has the shape
// of the table, in the member note:
//
//	{"table":"users","key":"ann","row":{…},"stored_row":"AQNhbm4=","row_sum":"…","note":{"shape":{"version":1,"key":{…},"row":{…}}}}
const shapeNote = `,"note":{"shape":`

// withShapeNote adds the shape of the table to a line, if that needs it, and reports whether it has.
func (t *table) withShapeNote(line []byte) (_ []byte, added bool) {
	if t.RowType == nil || t.BuiltIn || !gotype.HasHidden(t.RowType) || !bytes.Contains(line, []byte(`,"stored_row":`)) {
		return line, false
	}
	own := t.Shape()
	text, _ := json.Marshal(shape.Table{Version: own.Version, Key: own.Key, Row: own.Row}.Recorded()) // a shape has nothing that JSON lacks
	return fmt.Appendf(line[:len(line)-1], "%s%s}}", shapeNote, text), true
}

// checkShapeNote returns an error if a line has the shape of its table, and this release would misread rows of that shape.
func (t *table) checkShapeNote(line []byte) error {
	var parsed struct{ Note struct{ Shape shape.Table } }
	if !bytes.Contains(line, []byte(`"shape"`)) || json.Unmarshal(line, &parsed) != nil {
		return nil // a note for people is a string
	}
	exported := parsed.Note.Shape
	version := t.atVersion(exported.Version)
	if version == nil || version.RowType == nil || !exported.Key.Valid() || !exported.Row.Valid() {
		return nil
	}
	own := version.Shape()
	err := cmp.Or(shape.CompareKeys(exported.Key, own.Key), shape.CompareRows(exported.Row, own.Row))
	if err == nil {
		err = cmp.Or(shape.CompareMeanings(exported.Key, own.Key), shape.CompareMeanings(exported.Row, own.Row))
	}
	if err != nil {
		return fmt.Errorf("table %s was exported with other types: %w; otherwise declare quorate.Migrate or quorate.Move", t.Name, err)
	}
	return nil
}
