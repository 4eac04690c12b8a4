package values

import "slices"

// withoutHidden returns a value without the entries that Visible omits, at every depth, and whether it had any. A packed
// value stays packed.
func (v Value) withoutHidden() (_ Value, had bool) {
	if v.kind < KindList || !new(cursor).hasHidden(itemOf(&v)) {
		return v, false
	}
	if !v.isPacked() {
		v.list = slices.Clone(v.Visible())
		for i := range v.list {
			v.list[i], _ = v.list[i].withoutHidden()
		}
		return v, true
	}
	e := encoder{data: make([]byte, 0, len(v.text))}
	c := cursor{data: v.text, parts: v.list}
	e.copyVisible(&c, c.next())
	visible := e.result()
	visible.form = v.form
	return visible, true
}

// hasHidden reports whether the item that c has just read has an entry that Visible omits. It stops reading at the first.
func (c *cursor) hasHidden(it item) bool {
	if it.kind < KindList {
		return false
	}
	if it.part != nil && it.part.visibleData { // reading the data would take a sixth of a node's time for a page
		for i := range it.part.list {
			if c.hasHidden(itemOf(&it.part.list[i])) {
				return true
			}
		}
		return false
	}
	var spare cursor
	c, count := c.enter(it, &spare)
	for i := range count {
		element := c.next()
		if it.kind == KindMap && c.hides(element, count-i-1) || c.hasHidden(element) {
			return true
		}
	}
	return false
}

// copyVisible encodes the item that c has just read, without the entries that Visible omits.
func (e *encoder) copyVisible(c *cursor, it item) {
	switch {
	case it.part != nil:
		part, _ := it.part.withoutHidden()
		e.part(part)
		return
	case it.kind < KindList:
		e.value(it.scalar(it.text()))
		return
	}
	count := it.inline()
	visible := count
	if it.kind == KindMap {
		visible = c.visible(count)
	}
	e.open(it.kind, visible)
	for range visible {
		e.copyVisible(c, c.next())
	}
	for range count - visible {
		c.skip(c.next())
	}
	e.close()
}
