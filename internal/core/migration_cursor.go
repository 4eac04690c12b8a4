package core

import (
	"encoding/base64"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/quorate/quorate/internal/types/schema"
)

// The checksum of a cursor covers the name of its table. A Rename keeps the order, and during its rollout a caller gets one
// page from each release. So the new release accepts the cursors of the old table, and returns them until the Rename begins.
//
// A Move changes the order, so only the old release can continue a listing that it has begun.

// shareCursors prepares the pager among some bounds, if there is one. prefixIn returns the prefix that the table or index
// has under a name of the table.
func (c *chain) shareCursors(view *Handle, bounds []Bound, prefixIn func(table string) string) {
	i := slices.IndexFunc(bounds, isPager)
	if i < 0 {
		return
	}
	p := bounds[i].Detail.(*Pager)
	for _, r := range c.routes {
		old, waits := prefixIn(r.from.name), r.stage(view) == schema.Live
		switch {
		case r.keepsKeys():
			p.after = renameCursor(p.after, old, prefixIn(c.table.name))
			if waits && schema.HasRows(view.state, r.from.name) {
				p.formerPrefix = old
			}
		case waits && isCursorOf(p.after, old) && view.service.kindOf(view.at.Operation) != nil:
			// The old release then answers the call. It cannot run the function of Update or View, whose cursor is invalid.
			c.await(view, fmt.Sprintf("a page of table %s waits, because its cursor is from the older release", c.table.name))
		}
	}
}

// isCursorOf reports whether a cursor is from the table or index with a prefix.
func isCursorOf(cursor, prefix string) bool { return cursorUnder(prefix, cursor) == cursor }

// cursorUnder returns the cursor for the position in another cursor, under a prefix.
func cursorUnder(prefix, cursor string) string {
	raw, _ := base64.RawURLEncoding.DecodeString(cursor)
	return (&Pager{prefix: prefix}).cursor(append([]byte(prefix), raw[min(len(raw), crc32.Size):]...))
}

// renameCursor returns a cursor with the same position under another prefix. It returns any other text as it is.
func renameCursor(cursor, from, to string) string {
	if to == "" || !isCursorOf(cursor, from) {
		return cursor
	}
	return cursorUnder(to, cursor)
}
