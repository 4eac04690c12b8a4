package rows

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/extension"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/rowtool"
	"github.com/quorate/quorate/internal/rowtool/bulk"
	"github.com/quorate/quorate/internal/rowtool/patch"
)

// This file finds out what one line of a file does to its row.

// item is a line of a bulk.Request.
type item struct {
	// line is nil for a restored row, which is at. Otherwise at has only a key.
	line *changeLine
	at   core.Row
	// parts has the parts of a large collection. record is nil unless the line has a whole key of package kv.
	parts  [][2][]byte
	record extension.Record
	// settled is not nil if a large collection needs no transaction, which has no time to compare its parts.
	settled *effect
	guard   bulk.Guard
	shared  []bulk.Digest
}

// effect is what a line would do in some state.
type effect struct {
	// verdict is bulk.Applied if the row must be stored. reason may be empty.
	verdict bulk.Verdict
	reason  string
	// found is the row that exists, and row what replaces it. The Stored of either may be nil.
	found, row core.Row
	// difference undoes a patch that needs no conversion. It may be zero.
	difference patch.Difference
	// unmet is why the condition of an unchanged line does not hold, or "".
	unmet string
}

// isUndoneByPatch reports whether the undo names only some fields, so that other writers may change the others.
func (f *effect) isUndoneByPatch() bool {
	return f.difference.Before != nil && !f.difference.Loose && f.found.Expiry.Equal(f.row.Expiry)
}

// guard returns what the undo of the effect depends on.
func (f *effect) guard() (g bulk.Guard) {
	if f.isUndoneByPatch() {
		return bulk.Guard{Sum: bulk.DigestOf(slices.Concat(f.difference.Before, []byte{0}, f.difference.After))}
	}
	if !f.found.Expiry.IsZero() {
		g.Expiry = f.found.Expiry.UnixMilli()
	}
	g.Sum = bulk.DigestOf(fmt.Appendf(nil, "%q %s", f.found.Key, f.found.Stored))
	return g
}

func (f *effect) matches(planned bulk.Guard) bool {
	own := f.guard()
	return own.Sum == planned.Sum && time.UnixMilli(own.Expiry).Sub(time.UnixMilli(planned.Expiry)).Abs() <= expiryTolerance
}

// restoreEffect returns the effect of a restored row. With compares, it finds out whether the row differs also if it may overwrite it.
func (e *Editor) restoreEffect(view *quorate.View, it *item, overwrite, compares bool) effect {
	f := effect{row: core.ConvertRow(bridge.Handle(view), it.at)}
	switch {
	case f.row.Stored == nil:
		f.verdict = bulk.Skipped
		return f
	case hasExpired(view, f.row):
		f.verdict = bulk.Expired
		return f
	case overwrite && !compares: // a user who may only write can do that
		return f
	}
	f.found = core.FindRow(bridge.Handle(view), f.row)
	// A mistaken expiry would still delete the row.
	expiresSooner := !f.found.Expiry.IsZero() && (f.row.Expiry.IsZero() || f.found.Expiry.Add(expiryTolerance).Before(f.row.Expiry))
	switch {
	case f.found.Stored == nil:
	case !expiresSooner && (!overwrite || sameExpiry(f.found, f.row)) && e.sameContent(view, f.found, f.row, it.record):
		f.verdict = bulk.Unchanged
	case !overwrite:
		f.verdict = bulk.Conflict
	}
	return f
}

func sameExpiry(a, b core.Row) bool { return a.Expiry.Sub(b.Expiry).Abs() <= expiryTolerance }

// sameContent reports whether an existing row has the content of another, whose record may be nil.
func (e *Editor) sameContent(view *quorate.View, found, row core.Row, record extension.Record) bool {
	if record != nil {
		return record.Equals(view, found.Stored)
	}
	return bytes.Equal(found.Stored, row.Stored) || found.Table == row.Table && rowtool.SameContent(e.service(), found, row)
}

// changeEffect returns the effect of a change, or why its line is bad. A line that finds its row as it would leave it is unchanged,
// whatever its condition: an earlier run may have applied it. Unless isDescribed, the effect has no difference.
func (e *Editor) changeEffect(view *quorate.View, it *item, isDescribed bool) (f effect, err error) {
	c := it.line
	f.found = core.FindRow(bridge.Handle(view), it.at)
	unmet := e.check(c.change.Condition, it.at, f.found)
	if unmet != nil && quorate.CodeOf(unmet) != quorate.CodeConflict {
		return f, unmet
	}
	switch {
	case c.op == opPut:
		err = e.putEffect(view, it, &f, unmet == nil)
	case f.found.Stored == nil && c.op == opDelete:
		f.verdict = bulk.Unchanged
	case f.found.Stored == nil:
		f.verdict, f.reason = bulk.Conflict, e.notFound(it.at).Error()
	case c.op == opPatch:
		err = e.patchEffect(view, c, &f, isDescribed)
	default:
		f.row = it.at
	}
	switch {
	case err != nil:
		return f, err
	case f.verdict == bulk.Unchanged && unmet != nil:
		f.unmet = unmet.Error()
	case f.verdict == bulk.Applied && unmet != nil:
		f.verdict, f.reason = bulk.Conflict, unmet.Error()
	case f.verdict == bulk.Applied && c.change.Expires != "" && hasExpired(view, f.row):
		f.verdict, f.reason = bulk.Expired, fmt.Sprintf("the expiry of %s has passed", e.name(it.at))
	}
	return f, nil
}

func (e *Editor) patchEffect(view *quorate.View, c *changeLine, f *effect, isDescribed bool) error {
	patched, difference, err := e.applyPatch(f.found, c.change)
	if err != nil {
		return invalid(e.name(f.found), err)
	}
	if difference.Before == nil && sameExpiry(f.found, patched) && e.sameContent(view, f.found, patched, nil) {
		f.verdict = bulk.Unchanged
		return nil
	}
	if f.row, err = convert(view, patched, Change{}); err != nil {
		return err
	}
	// After a conversion the row has another type, in which the previous values mean nothing.
	if isDescribed && bytes.Equal(f.row.Key, patched.Key) && bytes.Equal(f.row.Stored, patched.Stored) {
		f.difference = rowtool.UndoOf(e.service(), f.found, patched, difference)
	}
	return nil
}

// putEffect checks a put as Put does. If its condition is not met, it replaces nothing, and so can lose nothing.
func (e *Editor) putEffect(view *quorate.View, it *item, f *effect, isMet bool) error {
	c := it.line
	decoded, err := e.decodePut(f.found, c.key, c.change, c.stored)
	if err != nil {
		return err
	}
	if f.row, err = convert(view, decoded, Change{}); err != nil {
		return err
	}
	if !bytes.Equal(f.row.Key, it.at.Key) { // a migration moves the row to another key
		f.found = core.FindRow(bridge.Handle(view), f.row)
	}
	if c.change.Expires == "" {
		f.row.Expiry = f.found.Expiry
	}
	var replaced core.Row
	switch {
	case f.found.Stored == nil:
	case sameExpiry(f.found, f.row) && e.sameContent(view, f.found, f.row, it.record):
		f.verdict = bulk.Unchanged
	case c.change.IfAbsent:
		f.verdict, f.reason = bulk.Conflict, e.check(c.change.Condition, it.at, f.found).Error()
	case isMet:
		replaced = f.found
	}
	if !c.change.Overwrite && e.isPartial(replaced) {
		return e.errPartial(it.at)
	}
	if c.stored.StoredRow != nil {
		return nil
	}
	return e.checkComplete(decoded, c.change, replaced)
}
