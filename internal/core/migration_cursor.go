package core

import (
	"encoding/base64"
	"hash/crc32"
	"slices"

	"github.com/quorate/quorate/internal/types/schema"
)

// The checksum of a cursor covers the name of its table. A Rename keeps the order, and during its rollout a caller gets one
// page from each release. So the new release accepts the cursors of the old table, and returns them until the Rename begins.

// shareCursors prepares the pager among some bounds, if there is one. prefixIn returns the prefix that the table or index
// has under a name of the table.
func (c *chain) shareCursors(view *Handle, bounds []Bound, prefixIn func(table string) string) {
	i := slices.IndexFunc(bounds, func(b Bound) bool { return b.Kind == BoundPage })
	if i < 0 {
		return
	}
	p := bounds[i].Detail.(*Pager)
	for _, r := range c.routes {
		if !r.keepsKeys() {
			continue
		}
		p.after = renameCursor(p.after, prefixIn(r.from.name), prefixIn(c.table.name))
		if r.stage(view) == schema.Live && schema.HasRows(view.state, r.from.name) {
			p.formerPrefix = prefixIn(r.from.name)
		}
	}
}

// renameCursor returns a cursor with the same position under another prefix. It returns any other text as it is.
func renameCursor(cursor, from, to string) string {
	if to == "" {
		return cursor
	}
	raw, _ := base64.RawURLEncoding.DecodeString(cursor)
	under := func(prefix string) string {
		return (&Pager{prefix: prefix}).cursor(append([]byte(prefix), raw[min(len(raw), crc32.Size):]...))
	}
	if under(from) != cursor {
		return cursor
	}
	return under(to)
}
