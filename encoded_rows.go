package quorate

// anyTable is a Table of any types, or its tableInfo.
type anyTable interface{ info() *tableInfo }

func (t *tableInfo) info() *tableInfo { return t }

// getEncoded is Table.Get with the key and the row as they are stored. The table has no earlier version or name.
func getEncoded(table, from any, key []byte) (row []byte, found bool) {
	view := from.(Reader).view()
	defer view.leave()
	if !view.enter() {
		return nil, false
	}
	m := view.ownMemory()
	info := table.(anyTable).info()
	m.readKey = append(append(m.readKey[:0], info.prefix...), key...)
	view.checkEncoded(info, m.readKey, toRead)
	return view.get(m.readKey)
}

// replaceEncoded is Table.Replace as getEncoded is Table.Get. It keeps the row, which must never be modified.
func replaceEncoded(table any, tx *Tx, key, row []byte) {
	defer tx.leave()
	if !tx.enter() {
		return
	}
	info := table.(anyTable).info()
	rowKey := append(append(tx.alloc(len(info.prefix)+len(key)), info.prefix...), key...)
	tx.checkEncoded(info, rowKey, toWrite)
	old := tx.beforeWrite(info, rowKey)
	tx.replace(rowKey, row)
	tx.afterWrite(old)
}

// checkEncoded checks that a table is listed, and the rights for a row.
func (v *View) checkEncoded(table *tableInfo, rowKey []byte, to access) {
	if v.lastTable != table {
		v.checkListed(table)
	}
	v.checkRow(table, rowKey, to)
}
