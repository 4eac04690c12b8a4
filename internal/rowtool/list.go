package rowtool

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/rowtool/rowjson"
)

// This file lists rows for people and tools: package rows streams them, and the dashboard shows them in pages.

// Listing selects rows of a table, or groups of its totals.
type Listing struct {
	Table string
	// Index or Totals, if not empty, names whose keys order and select the lines, instead of the keys of the table.
	Index, Totals string
	// Equal selects the keys with some leading fields. From and To are inclusive bounds, and continue after the fields of Equal.
	Equal, From, To rowjson.Leading
	Backward        bool
	// Cursor is empty, or the result of CursorAt in an earlier listing with the same other fields.
	Cursor []byte
	// Show returns the line of a row as ShowRow does. If it is nil, the lines are for display, and omit what the types hide.
	Show func(core.Row) []byte
	// Visible is for a user who must not learn hidden fields. The lines are then those of ShowVisible.
	Visible bool
}

// CursorAt returns the Cursor of a listing that begins with the line at a position. It is not empty unless that line is the first.
func (l *Listing) CursorAt(position []byte) []byte {
	if l.Backward {
		return append(slices.Clip(position), 0) // the exclusive end of the remaining range
	}
	return position
}

// ListRows yields the position and the JSON of each selected row that the user may read, or of each group. Both are valid until
// yield returns. It runs inside core.RunView.
func ListRows(view *core.Handle, l Listing, yield func(position, line []byte) bool) error {
	t, x, err := l.source(view.Service())
	if err != nil {
		return err
	}
	scan, err := core.NewStoredScan(view, &t.Layout, x, l.Backward) // it checks the rights before input reaches an unmarshaler
	if err != nil {
		return err
	}
	if l.Visible {
		if err := cmp.Or(t.checkVisible(), scan.CheckVisible()); err != nil {
			return err
		}
	}
	keyType, what := t.KeyType, "table "+t.Name
	if x != nil {
		keyType, what = x.KeyType, x.Name
	}
	if err := l.selectKeys(scan, keyType, x != nil); err != nil {
		return core.Errorf(core.CodeInvalid, "not a key of %s: %v", what, err)
	}
	purpose := rowjson.ForInput
	if l.Show == nil {
		purpose = rowjson.ForDisplay
	}
	var line []byte
	if l.Totals != "" {
		head := appendText(append(appendText([]byte(`{"table":`), t.Name), `,"totals":`...), l.Totals)
		appendKey := rowjson.KeyWriter(x.KeyType, x.Key, purpose)
		scan.Groups(func(key []byte, count, sum int64) bool {
			line = fmt.Appendf(appendKey(append(line[:0], head...), key), `,"count":%d,"sum":%d}`, count, sum)
			return yield(key, line)
		})
		return nil
	}
	direct := t.directLines(purpose)
	for position, row := range scan.Rows {
		var written bool
		if line, written = direct.append(line[:0], row.Key, row.Stored, row.Expiry); !written {
			line = l.line(t, row)
		}
		if !yield(position, line) {
			break
		}
	}
	return nil
}

// selectKeys limits a scan by Equal, From, To and Cursor. followed is as for rowjson.LeadingKey.
func (l *Listing) selectKeys(scan *core.StoredScan, keyType reflect.Type, followed bool) error {
	if keyType == nil && !(l.Equal.IsZero() && l.From.IsZero() && l.To.IsZero()) {
		return errors.New("the type of its keys is not known: list the table in quorate.Define")
	}
	// Each prefix has the fields of Equal, and then those of a bound.
	var prefixes [3]core.KeyPrefix
	for i, bound := range []rowjson.Leading{{}, l.From, l.To} {
		if l.Equal.IsZero() && bound.IsZero() {
			continue
		}
		leading, err := rowjson.LeadingKey(keyType, followed, l.Equal, bound)
		if err != nil {
			return err
		}
		// A page may begin at any key, since the stored order is then as good as any other.
		if isPageStart := l.Show == nil && l.To.IsZero(); leading.Unordered != nil && !isPageStart {
			return fmt.Errorf("a range cannot compare a %s, which is stored as the text of its marshaler, in which 10 comes before 9", leading.Unordered)
		}
		prefixes[i] = core.KeyPrefix{Bytes: leading.Bytes, Whole: leading.Whole}
	}
	if ordered := scan.Select(prefixes[0], prefixes[1], prefixes[2], l.Cursor); !ordered && !l.From.IsZero() && !l.To.IsZero() {
		return errors.New("the range ends before it begins: from is the lower bound, also for a backward list")
	}
	return nil
}

// line returns the line of any row. A row that cannot be decoded has a note.
func (l *Listing) line(t *table, row core.Row) []byte {
	switch {
	case l.Visible && l.Show == nil:
		return t.visibleLine(row, rowjson.ForDisplay)
	case l.Visible:
		return t.visibleLine(row, rowjson.ForInput)
	case l.Show != nil:
		return l.Show(row)
	}
	stored, note := row.Stored, ""
	if t.RowType != nil {
		t, stored, note = t.readable(stored)
	}
	line := t.appendRow(nil, row.Key, stored, row.Expiry, rowjson.ForDisplay)
	if note != "" {
		line = append(appendText(append(line[:len(line)-1], `,"note":`...), note), '}')
	}
	return line
}
