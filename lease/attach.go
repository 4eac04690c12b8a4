package lease

import (
	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
)

// attachmentKey is a row under its session.
type attachmentKey struct {
	Session ID
	// Row is a key of owners. If it had the type RowRef, a Move would keep a link for every row, attached or not.
	Row []byte
}

// attachments and owners have the same pairs.
var (
	attachments = bridge.BuiltInTable(quorate.NewTable[attachmentKey, bool]("lease.attachments"))
	owners      = bridge.BuiltInTable(quorate.NewTable[quorate.RowRef, ID]("lease.owners"))
)

// Attach binds the row under a key to a session: the transaction that ends the session deletes the row. A row
// belongs to at most one session: the last Attach wins. Attach fails with ErrEnded if the session has ended.
//
// The row stays attached through a Rename or Move of its table.
//
// The key stays attached if the row is replaced or deleted. Call Detach in a command that deletes the row.
func Attach[K, V any](tx *quorate.Tx, id ID, table quorate.Table[K, V], key K) error {
	bridge.Handle(&tx.View).BeginSpan()
	defer bridge.Handle(&tx.View).EndSpan()
	return attach(tx, id, table.Ref(tx, key))
}

func attach(tx *quorate.Tx, id ID, row quorate.RowRef) error {
	if len(row) > refBytesMax {
		return quorate.Errorf(quorate.CodeTooLarge, "a key of %d bytes with the name of its table is too long to be attached; the limit is %d", len(row), refBytesMax)
	}
	if owner, attached := owners.Get(tx, row); attached && owner == id {
		return nil
	}
	s, err := sessionWithRoom(tx, id)
	if err != nil {
		return err
	}
	addPart(tx, id, s)
	detach(tx, row)
	attachments.Put(tx, attachmentKey{id, row}, true)
	owners.Put(tx, row, id)
	return nil
}

// refBytesMax is NameBytesMax and the longest name of a table with its separator.
const refBytesMax = NameBytesMax + 65

// Detach undoes Attach, and leaves the row as it is.
func Detach[K, V any](tx *quorate.Tx, table quorate.Table[K, V], key K) {
	bridge.Handle(&tx.View).BeginSpan()
	defer bridge.Handle(&tx.View).EndSpan()
	detach(tx, table.Ref(tx, key))
}

// Owner returns the session to which the row under a key is attached. Use it to attach a row that is derived from that row.
func Owner[K, V any](tx *quorate.Tx, table quorate.Table[K, V], key K) (id ID, attached bool) {
	bridge.Handle(&tx.View).BeginSpan()
	defer bridge.Handle(&tx.View).EndSpan()
	return ownerOf(tx, table.Ref(tx, key))
}

// detach removes the attachments of a row, under its current and its earlier names.
func detach(tx *quorate.Tx, row quorate.RowRef) {
	for _, alias := range row.Aliases(tx) {
		if owner, attached := owners.Get(tx, alias); attached {
			attachments.Delete(tx, attachmentKey{owner, alias})
			owners.Delete(tx, alias)
			removePart(tx, owner)
		}
	}
}

// deleteAttached deletes an attachment and its row.
func deleteAttached(tx *quorate.Tx, key attachmentKey) {
	row := quorate.RowRef(key.Row)
	// Stored(v0.3.0): that release kept an attachment from before a Rename when the row was attached again. The row
	// belongs to the attachment with the newest name.
	if owner, attached := ownerOf(tx, row); !attached || owner == key.Session {
		row.Delete(tx)
	}
	attachments.Delete(tx, key)
	owners.Delete(tx, row)
}

func ownerOf(tx *quorate.Tx, row quorate.RowRef) (owner ID, attached bool) {
	for _, alias := range row.Aliases(tx) {
		if owner, attached = owners.Get(tx, alias); attached {
			break
		}
	}
	return owner, attached
}
