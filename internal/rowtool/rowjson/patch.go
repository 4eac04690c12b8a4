package rowjson

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"

	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/core/keyjson"
	"github.com/quorate/quorate/internal/rowtool/patch"
	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/internal/types/codec"
	"github.com/quorate/quorate/internal/types/jsonwire"
)

// Patcher changes and compares parts of stored rows, which have no version. The result of Typed implements it. Package patch has
// the rules for patches and conditions, which must be valid JSON without surrounding space.
type Patcher interface {
	// Patch returns the row with the changes of a patch. Nil changes leave the row as it is.
	Patch(stored []byte, changes json.RawMessage) ([]byte, patch.Difference, error)
	// Undoes reports whether a difference from Patch restores the row exactly. It takes longer than the patch.
	Undoes(difference patch.Difference, stored, patched []byte) bool
	// Compare returns what the row has in place of the values that a condition expects, or nil if the condition holds.
	Compare(stored []byte, condition json.RawMessage) (found json.RawMessage, err error)
	// CheckComplete returns an error if the JSON of a row omits a field. replaced is the row that it replaces, or nil.
	CheckComplete(raw json.RawMessage, replaced []byte) error
}

var _ Patcher = (*typed)(nil)

var errNoText = errors.New("this row has no JSON that could be patched or compared, such as a large collection: use the operations on keys")

// decode returns a stored row, and its text if it is a TextRow.
func (t *typed) decode(stored []byte) (v reflect.Value, text json.RawMessage, err error) {
	v = reflect.New(t.rowType).Elem()
	if err := t.row.Read(new(codec.Reader), stored, v); err != nil {
		return v, nil, fmt.Errorf("the row is not a %s, so it can only be replaced or deleted: %w", t.rowType, err)
	}
	if row, ok := v.Addr().Interface().(core.TextRow); ok {
		if text = json.RawMessage(row.FormatRow()); text == nil {
			return v, nil, errNoText
		}
	}
	return v, text, nil
}

func (t *typed) Undoes(difference patch.Difference, stored, patched []byte) bool {
	if difference.Before == nil {
		return false
	}
	// A value that JSON does not show exactly cannot be brought back. Only a trial tells.
	undone, _, errUndo := t.Patch(patched, difference.Before)
	found, errCondition := t.Compare(patched, difference.After)
	if errUndo != nil || errCondition != nil || found != nil {
		return false
	}
	if bytes.Equal(undone, stored) {
		return true
	}
	original, _, _ := t.Patch(stored, nil) // as this release encodes it
	return bytes.Equal(undone, original)
}

func (t *typed) Patch(stored []byte, changes json.RawMessage) (patched []byte, difference patch.Difference, err error) {
	v, text, err := t.decode(stored)
	switch {
	case err != nil, changes == nil:
	case text != nil:
		difference, err = patchText(v.Addr().Interface().(core.TextRow), text, changes)
	default:
		difference, err = patch.Apply("row", v, changes)
	}
	var unknown []byte // the fields of a newer release
	if err == nil && t.row.Grows() {
		unknown, err = t.row.Unknown(new(codec.Reader), stored)
	}
	if err != nil {
		return nil, difference, err
	}
	patched, err = t.row.Append(nil, v, unknown)
	return patched, difference, err
}

func patchText(row core.TextRow, text, changes json.RawMessage) (patch.Difference, error) {
	if _, err := jsonwire.Object(changes); err != nil {
		return patch.Difference{}, fmt.Errorf(`a patch is an object, such as {"value":"green"}: %w`, err)
	}
	if err := row.ParseRow(core.RowText(patch.MergeJSON(text, changes))); err != nil {
		return patch.Difference{}, err
	}
	now := json.RawMessage(row.FormatRow())
	return patch.Difference{Before: patch.DiffJSON(now, text), After: patch.DiffJSON(text, now)}, nil
}

func (t *typed) Compare(stored []byte, condition json.RawMessage) (json.RawMessage, error) {
	v, text, err := t.decode(stored)
	if err != nil {
		return nil, err
	}
	if text == nil {
		return patch.Compare("if", v, condition)
	}
	if _, err := jsonwire.Object(condition); err != nil {
		return nil, fmt.Errorf(`a condition is an object, such as {"value":"green"}: %w`, err)
	}
	return patch.CompareJSON(text, condition), nil
}

func (t *typed) CheckComplete(raw json.RawMessage, replaced []byte) error {
	if reflect.PointerTo(t.rowType).Implements(reflect.TypeFor[core.TextRow]()) {
		return nil // its ParseRow refuses what is incomplete
	}
	v, err := keyjson.FromJSON(t.rowField, "row", raw, args.FromCaller)
	if err != nil {
		return err
	}
	old, _, err := t.decode(replaced)
	if err != nil {
		old = reflect.Value{}
	}
	return patch.CheckComplete("row", v, old, raw)
}
