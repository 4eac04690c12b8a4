package quorate

import "bytes"

// RowRef refers to a row of any table. It can be stored in keys and rows, so that code which does not know the
// table can delete the row later. It follows a Rename of its table, but not a Move.
type RowRef []byte

// Ref returns the reference to the row under key, which need not exist. The caller needs the right to write
// the row.
func (t Table[K, V]) Ref(tx *Tx, key K) RowRef {
	defer tx.leave()
	if !tx.enter() {
		return nil
	}
	return bytes.Clone(t.open(&tx.View).stateKey(&tx.View, key, toWrite))
}

// Delete deletes the row if it exists, as Table.Delete does.
func (r RowRef) Delete(tx *Tx) {
	defer tx.leave()
	if !tx.enter() {
		return
	}
	name, key, _ := bytes.Cut(r, []byte{0})
	table := tx.service.table(string(name))
	if m := tx.service.retired[string(name)]; m != nil && m.keepsKeys {
		table = m.to
	}
	if table == nil {
		return
	}
	rowKey := append([]byte(table.prefix), key...)
	tx.checkRow(table, rowKey, toWrite)
	old := tx.beforeWrite(table, rowKey)
	tx.delete(rowKey)
	tx.afterWrite(old)
}
