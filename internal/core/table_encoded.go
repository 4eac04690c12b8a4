package core

// GetEncoded is Get with the key and the row as package codec encodes them. The table must have no earlier version or
// name, and the row must not be modified.
func (t *Table) GetEncoded(view *Handle, key []byte) (row []byte, found bool) {
	defer view.leave()
	if !view.enter() {
		return nil, false
	}
	m := view.ownMemory()
	m.readKey = append(append(m.readKey[:0], t.prefix...), key...)
	view.checkEncoded(t, m.readKey, toRead)
	return view.get(m.readKey)
}

// ReplaceEncoded is Replace, as GetEncoded is Get.
func (t *Table) ReplaceEncoded(tx *Handle, key, row []byte) {
	defer tx.leave()
	if !tx.enter() {
		return
	}
	rowKey := append(append(tx.alloc(len(t.prefix)+len(key)), t.prefix...), key...)
	tx.checkEncoded(t, rowKey, toWrite)
	old := tx.beforeWrite(t, rowKey)
	tx.replace(rowKey, row)
	tx.afterWrite(old)
}

// checkEncoded checks that a table is listed, and the rights for a row.
func (h *Handle) checkEncoded(table *Table, rowKey []byte, to access) {
	if h.lastTable != table {
		h.checkListed(table)
	}
	h.checkRow(table, rowKey, to)
}
