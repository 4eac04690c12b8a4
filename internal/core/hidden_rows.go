package core

import (
	"bytes"
	"cmp"
	"reflect"

	"github.com/quorate/quorate/internal/core/watchstep"
	"github.com/quorate/quorate/internal/types/codec"
	"github.com/quorate/quorate/internal/types/gotype"
	"github.com/quorate/quorate/internal/types/shape"
)

// This file keeps hidden fields out of clients' watches and out of cursors, which carry rows and keys as they are stored.

// checkWatchable returns why the table cannot be watched without showing a hidden field, or nil.
func (t *Table) checkWatchable() error {
	if t.keyType != nil && gotype.HasHidden(t.keyType) {
		return Errorf(CodeInvalid, "a watch of table %q would show the hidden fields of its key %s: remove their tag `json:\"-\"`", t.name, t.keyType)
	}
	if t.rowType == nil {
		return nil
	}
	if err := cmp.Or(gotype.CheckAdapters(t.keyType), gotype.CheckAdapters(t.rowType)); err != nil {
		return Errorf(CodeInvalid, "table %q cannot be watched: %v", t.name, err)
	}
	return nil
}

// checkPageable fails if the cursor of a page would show a hidden field. A cursor has the keys of a table and of an index.
func checkPageable(view *Handle, bounds []Bound, name string, keys ...reflect.Type) {
	for _, b := range bounds {
		for _, key := range keys {
			if isPager(b) && gotype.HasHidden(key) {
				view.fail(Errorf(CodeInvalid, "a cursor of %s would show the hidden fields of the key %s: remove their tag `json:\"-\"`, or use Range", name, key))
			}
		}
	}
}

// hasHiddenRows reports whether any declared version of the table has hidden fields in its rows.
func (t *Table) hasHiddenRows() bool {
	return t != nil && t.rowType != nil && (gotype.HasHidden(t.rowType) || t.previous.hasHiddenRows())
}

// ChangesWithoutHidden returns the changes of a page as a client gets them. watcher is the shape of the table in the watcher's
// release, and recorded the shape in the state. Either may be zero. HasOlderRows is false for the changes.
func (t *Table) ChangesWithoutHidden(changes []byte, watcher, recorded shape.Table) (visible []byte, err error) {
	if len(changes) == 0 || !t.hasHiddenRows() && !recorded.HasHidden() {
		return changes, nil
	}
	if watcher.Version > t.version {
		return nil, t.errWatcherIsNewer()
	}
	view := new(Handle)
	err = RunView(view, func() error {
		for len(changes) > 0 {
			c, rest, ok := watchstep.ReadChange(changes)
			if !ok {
				return Errorf(CodeInternal, "the changes of table %s are malformed", t.name)
			}
			if changes = rest; !c.Deleted {
				c.Value = t.rowWithoutHidden(view, c, watcher, recorded)
				c.Deleted = c.Value == nil
			}
			visible = watchstep.AppendChange(visible, c)
		}
		return nil
	})
	if CodeOf(err) == CodePanicked { // its details may quote the row
		return nil, ErrorFields{Code: CodePanicked, Message: "a row of table " + t.name + " cannot be read or converted", Cause: err}.Err()
	}
	return visible, err
}

// rowWithoutHidden returns the row of a change without its hidden fields, or nil if a migration drops the row. It converts the row
// to the watcher's version first: a migration may read a hidden field, or fill one.
func (t *Table) rowWithoutHidden(view *Handle, c watchstep.Change, watcher, recorded shape.Table) []byte {
	version, _ := codec.SplitVersion(c.Value)
	own := t.atVersion(max(version, watcher.Version))
	if own == nil {
		view.fault("%s has version %d, which this release lacks", t.rowName(c.Key), version)
	}
	stored := own.current(view, c.Key, c.Value)
	if stored == nil {
		return nil
	}
	s := own.Slot()
	defer s.Release()
	own.readRow(view, c.Key, stored, s)
	_, row := codec.SplitVersion(stored)
	unknown, err := own.row.Unknown(&s.reader, row)
	own.mustRead(view, c.Key, err)

	// The row may end with fields that this release lacks, because another release has appended them or this one has removed
	// them. Only the record tells whether they are hidden, and this release cannot separate them.
	if len(unknown) > 0 {
		hidden, needed := recorded.FieldsBeyond(own.version, len(own.row), watcher)
		if hidden && needed {
			view.fail(t.errWatcherIsNewer())
		}
		if hidden {
			unknown = nil
		}
	}
	if err = gotype.ClearHidden(s.row); err == nil {
		stored, err = own.row.Append(codec.AppendVersion(nil, own.version), s.row, unknown)
	}
	if err != nil {
		view.fail(Errorf(CodeInternal, "%s cannot be sent without its hidden fields: %v", t.rowName(c.Key), err))
	}
	return stored
}

// ShownChanges returns the changes of a page with the JSON of each row in place of the row.
func (t *Table) ShownChanges(changes []byte) (shown []byte, err error) {
	for len(changes) > 0 {
		c, rest, _ := watchstep.ReadChange(changes) // changesJSON reports a malformed one
		converted, err := t.changesJSON(changes[:len(changes)-len(rest)], nil, nil)
		if err != nil || len(converted) != 1 { // the details may quote the row
			return nil, ErrorFields{Code: CodeInternal, Message: "a row of table " + t.name + " cannot be shown", Cause: err}.Err()
		}
		c.Value, c.Deleted = converted[0].Value, converted[0].Deleted
		shown, changes = watchstep.AppendChange(shown, c), rest
	}
	return shown, nil
}

// readShownChanges is changesJSON for a result of ShownChanges.
func (t *Table) readShownChanges(data []byte, showKey func(key any) bool) (all []watchstep.Change, err error) {
	for len(data) > 0 {
		c, rest, ok := watchstep.ReadChange(data)
		if !ok {
			return nil, Errorf(CodeInternal, "the changes of table %s are malformed", t.name)
		}
		// As a deletion, the change has only its key converted. The result is empty if showKey hides the row.
		keyOnly, err := t.changesJSON(watchstep.AppendChange(nil, watchstep.Change{Key: c.Key, Deleted: true}), showKey, nil)
		if err != nil {
			return nil, err
		}
		if data = rest; len(keyOnly) == 1 {
			c.Key, c.Value = keyOnly[0].Key, bytes.Clone(c.Value)
			all = append(all, c)
		}
	}
	return all, nil
}

// errWatcherIsNewer makes a client try another node.
func (t *Table) errWatcherIsNewer() error {
	return Errorf(CodeUnavailable, "table %q has hidden fields, so only a node with the watcher's release can serve this watch: upgrade this node", t.name)
}
