package lease

import "github.com/quorate/quorate"

// attachmentKey is a row under its session.
type attachmentKey struct {
	Session ID
	Row     quorate.RowRef
}

// attachments and owners have the same pairs.
var (
	attachments = quorate.NewTable[attachmentKey, bool]("lease.attachments")
	owners      = quorate.NewTable[quorate.RowRef, ID]("lease.owners")
)

// Attach binds the row under a key to a session: the transaction that ends the session deletes the row. A row
// belongs to at most one session: the last Attach wins. Attach fails with ErrEnded if the session has ended.
//
// The key stays attached if the row is replaced or deleted. Call Detach in a command that deletes the row.
func Attach[K, V any](tx *quorate.Tx, id ID, table quorate.Table[K, V], key K) error {
	row := table.Ref(tx, key)
	if len(row) > refBytesMax {
		return quorate.Errorf(quorate.CodeTooLarge, "a key of %d bytes with the name of its table is too long to be attached; the limit is %d", len(row), refBytesMax)
	}
	if owner, attached := owners.Get(tx, row); attached && owner == id {
		return nil
	}
	if err := addPart(tx, id); err != nil {
		return err
	}
	Detach(tx, table, key)
	attachments.Put(tx, attachmentKey{id, row}, true)
	owners.Put(tx, row, id)
	return nil
}

// refBytesMax is NameBytesMax and the longest name of a table with its separator.
const refBytesMax = NameBytesMax + 65

// Detach undoes Attach, and leaves the row as it is.
func Detach[K, V any](tx *quorate.Tx, table quorate.Table[K, V], key K) {
	row := table.Ref(tx, key)
	if len(row) > refBytesMax {
		return
	}
	if owner, attached := owners.Get(tx, row); attached {
		attachments.Delete(tx, attachmentKey{owner, row})
		owners.Delete(tx, row)
		removePart(tx, owner)
	}
}
