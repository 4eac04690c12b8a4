package rowtool

import (
	"bytes"
	"encoding/json"
	"fmt"

	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/rowtool/patch"
	"github.com/quorate/quorate/internal/rowtool/rowjson"
	"github.com/quorate/quorate/internal/types/codec"
)

// Package rows patches and compares the results of core.FindRow with these functions. Each works in the version that the row has.

// patcherOf returns the Patcher for a row, and the row without its version.
func patcherOf(s *core.Service, row core.Row) (patcher rowjson.Patcher, version int, content []byte, err error) {
	t := tableOf(s, row.Table)
	version, content = codec.SplitVersion(row.Stored)
	if typed := t.atVersion(version); typed != nil {
		patcher, _ = typed.json.(rowjson.Patcher)
	}
	if patcher == nil {
		return nil, 0, nil, fmt.Errorf("this release does not know the type of the row, which has version %d", version)
	}
	return patcher, version, content, nil
}

// PatchRow returns a row with the changes of a patch. Its difference is no undo before it has passed UndoOf.
func PatchRow(s *core.Service, row core.Row, changes json.RawMessage) (_ core.Row, difference patch.Difference, err error) {
	patcher, version, content, err := patcherOf(s, row)
	if err != nil {
		return row, difference, err
	}
	if content, difference, err = patcher.Patch(content, changes); err != nil {
		return row, difference, err
	}
	t := tableOf(s, row.Table)
	row.Stored = append(codec.AppendVersion(nil, version), content...)
	return row, difference, t.atVersion(version).json.Check(row.Key[len(t.Prefix):], content, s.SizeLimit())
}

// UndoOf returns a difference from PatchRow if that restores the row exactly, and otherwise zero.
func UndoOf(s *core.Service, row, patched core.Row, difference patch.Difference) patch.Difference {
	patcher, _, before, err := patcherOf(s, row)
	_, after := codec.SplitVersion(patched.Stored)
	if err != nil || !patcher.Undoes(difference, before, after) {
		return patch.Difference{}
	}
	return difference
}

// CompareRow returns what a row has in place of the values that a condition expects, or nil if the condition holds.
func CompareRow(s *core.Service, row core.Row, condition json.RawMessage) (found json.RawMessage, err error) {
	patcher, _, content, err := patcherOf(s, row)
	if err != nil {
		return nil, err
	}
	return patcher.Compare(content, condition)
}

// CheckComplete returns an error if the JSON of a decoded row omits a field. replaced may be no row.
func CheckComplete(s *core.Service, row core.Row, raw json.RawMessage, replaced core.Row) error {
	patcher, version, _, err := patcherOf(s, row)
	if err != nil {
		return err
	}
	oldVersion, old := codec.SplitVersion(replaced.Stored)
	if replaced.Table != row.Table || oldVersion != version { // its fields are others
		old = nil
	}
	return patcher.CheckComplete(raw, old)
}

// DecodeShown is DecodeLine for a line of ShowRow, which may have bytes that the table cannot decode.
func DecodeShown(s *core.Service, line []byte) (core.Row, error) {
	row, err := DecodeLine(s, line, 1)
	if err == nil || row.Key == nil {
		return row, err
	}
	fields, _, content, _ := rowjson.Split(line) // DecodeLine has come past this
	if content != nil || fields.StoredRow == nil {
		return row, err
	}
	row.Stored = append(codec.AppendVersion(nil, max(fields.Version, 1)), fields.StoredRow...)
	row.Expiry, err = rowjson.ParseExpiry(fields.Expires)
	return row, err
}

// SameContent reports whether two rows of a table have the same content, although different releases may have encoded it.
func SameContent(s *core.Service, a, b core.Row) bool {
	t := tableOf(s, a.Table)
	if t.RowType != nil {
		_, a.Stored, _ = t.readable(a.Stored)
		_, b.Stored, _ = t.readable(b.Stored)
	}
	return bytes.Equal(a.Stored, b.Stored)
}
