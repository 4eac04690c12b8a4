package quorate

// anyTable is a Table of any types.
type anyTable interface{ info() *tableInfo }

// getEncoded is Table.Get with the key and the row as they are stored. The table has no earlier version or name.
func getEncoded(table, from any, key []byte) (row []byte, found bool) {
	view := from.(Reader).view()
	return view.get(view.encodedKey(table.(anyTable).info(), key, toRead))
}

// putEncoded is Table.Put as getEncoded is Table.Get. It keeps the row.
func putEncoded(table any, tx *Tx, key, row []byte) {
	info := table.(anyTable).info()
	rowKey := tx.encodedKey(info, key, toWrite)
	old := tx.beforeWrite(info, rowKey)
	tx.set(rowKey, row)
	tx.afterWrite(old)
}

// encodedKey returns the key of a row in the state. It checks that the table is listed, and the rights for the row.
func (v *View) encodedKey(table *tableInfo, key []byte, to access) []byte {
	if v.lastTable != table {
		v.checkListed(table)
	}
	rowKey := append(append(v.alloc(len(table.prefix)+len(key)), table.prefix...), key...)
	v.checkRow(table, rowKey, to)
	return rowKey
}
