package rows

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/rowtool"
	"github.com/quorate/quorate/internal/rowtool/patch"
	"github.com/quorate/quorate/internal/rowtool/rowjson"
	"github.com/quorate/quorate/internal/types/codec"
)

// Patched is the result of Patch.
type Patched struct {
	// Previous and Current are the lines of the row before and after the patch, or only a note if they are over 256 KiB.
	Previous json.RawMessage `json:"previous"`
	Current  json.RawMessage `json:"current"`
	// Unchanged is true if the row had the values of the patch already. It is written all the same.
	Unchanged bool `json:"unchanged,omitempty"`
	// Undo is nil if the row is unchanged, if no patch can bring the previous values back, or if it is too large beside Previous.
	Undo *Undo `json:"undo,omitempty"`
}

// Undo has the arguments for the Patch that undoes another. It is conditional on the values that the other has written, so it
// fails with quorate.CodeConflict rather than undo a later change too.
type Undo struct {
	Key
	Change
}

// Patch changes the parts of a row that Change.Row names, in one transaction. All else stays, including the expiry, hidden
// fields, and fields that only a newer release knows. If the row does not exist, the error has quorate.CodeNotFound.
//
// An object changes the fields of a struct, or the keys of a map, that it names, at every depth. null removes a key, or clears a
// pointer, a list or a map. Any other value, also a list, is replaced whole.
func (e *Editor) Patch(ctx context.Context, id quorate.CallID, key Key, change Change) (Patched, error) {
	if err := change.validatePatch(); err != nil {
		return Patched{}, err
	}
	answer, err := e.change(ctx, stepID(id, "patch", key, change), "patch", key, func(tx *quorate.Tx, at core.Row) ([]byte, error) {
		result, err := e.patch(tx, at, key, change)
		if err != nil {
			return nil, err
		}
		return result.encode()
	})
	var result Patched
	if err == nil {
		err = json.Unmarshal(answer, &result)
	}
	return result, err
}

func (c Change) validatePatch() error {
	switch {
	case namesNothing(c.Row) && c.Expires == "", string(trimmed(c.Row)) == "null":
		return quorate.Errorf(quorate.CodeInvalid, "the patch names no field")
	case !namesNothing(c.Row) && !json.Valid(c.Row):
		return quorate.Errorf(quorate.CodeInvalid, "the patch is not JSON")
	case c.Overwrite:
		return quorate.Errorf(quorate.CodeInvalid, "a patch has no option overwrite: use put to discard what it would keep")
	}
	return c.validate(false)
}

func (e *Editor) patch(tx *quorate.Tx, at core.Row, key Key, change Change) (result Patched, err error) {
	view := bridge.Handle(&tx.View)
	found := core.FindRow(view, at)
	if err := e.check(change.Condition, at, found); err != nil {
		return result, err
	}
	if found.Stored == nil {
		return result, e.notFound(at)
	}
	result.Previous = e.showInReply(found)
	patched, difference, err := e.applyPatch(found, change)
	if err != nil {
		return result, invalid(e.name(at), err)
	}
	difference = rowtool.UndoOf(e.service(), found, patched, difference)
	row, err := convert(&tx.View, patched, change)
	if err != nil {
		return result, err
	}
	if err := e.store(tx, row); err != nil {
		return result, err
	}
	result.Current = e.showInReply(core.FindRow(view, row))
	sameContent := rowtool.SameContent(e.service(), found, patched)
	result.Unchanged = sameContent && found.Expiry.Equal(patched.Expiry)
	// After a conversion the row has another type, in which the previous values mean nothing.
	converted := !bytes.Equal(row.Key, patched.Key) || !bytes.Equal(row.Stored, patched.Stored)
	if !result.Unchanged && !converted && (sameContent || difference.Before != nil) {
		result.Undo = undoOf(key, found, patched, difference, result.Current)
	}
	return result, nil
}

// applyPatch returns a row with its changed content and expiry, in the version in which it was found.
func (e *Editor) applyPatch(row core.Row, change Change) (_ core.Row, difference patch.Difference, err error) {
	if version, _ := codec.SplitVersion(row.Stored); change.Version != 0 && change.Version != version {
		return row, difference, fmt.Errorf("the row has version %d, not %d", version, change.Version)
	}
	var changes json.RawMessage
	if !namesNothing(change.Row) {
		changes = trimmed(change.Row)
	}
	if row, difference, err = rowtool.PatchRow(e.service(), row, changes); err != nil {
		return row, difference, err
	}
	switch change.Expires {
	case "":
	case never:
		row.Expiry = time.Time{}
	default:
		text, _ := json.Marshal(change.Expires) // a string always has JSON
		if row.Expiry, err = rowjson.ParseExpiry(text); err != nil {
			return row, difference, fmt.Errorf(`field "expires" %w`, err)
		}
	}
	return row, difference, nil
}

// undoOf returns the Undo from patched to found. current is the line of the patched row. There is no Undo if it would need that
// line, and the line is not shown.
func undoOf(key Key, found, patched core.Row, difference patch.Difference, current json.RawMessage) *Undo {
	sameExpiry := found.Expiry.Equal(patched.Expiry)
	undo := &Undo{key, Change{Row: difference.Before, Condition: Condition{If: difference.After}}}
	if version, _ := codec.SplitVersion(found.Stored); version > 1 {
		undo.Version = version
	}
	if !sameExpiry {
		undo.Expires = never
		if !found.Expiry.IsZero() {
			undo.Expires = found.Expiry.UTC().Format(time.RFC3339Nano)
		}
	}
	if difference.Loose || !sameExpiry { // no condition on fields would notice each later change
		if string(current) == notShown {
			return nil
		}
		undo.Condition = Condition{IfLine: current}
	}
	return undo
}

// encode returns the JSON of the result in at most previousBytesMax. It leaves out the most dispensable parts first.
func (p Patched) encode() ([]byte, error) {
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false) // the lines stay as Get returns them
	for _, shorter := range []Patched{
		p,
		{p.Previous, []byte(notShown), p.Unchanged, p.Undo},
		{p.Previous, []byte(notShown), p.Unchanged, nil},
		{[]byte(notShown), []byte(notShown), p.Unchanged, p.Undo},
		{[]byte(notShown), []byte(notShown), p.Unchanged, nil},
	} {
		text.Reset()
		if err := encoder.Encode(shorter); err != nil || text.Len() <= previousBytesMax {
			return text.Bytes(), err
		}
	}
	return text.Bytes(), nil
}
