package quorate

import (
	"fmt"
	"runtime/debug"

	"github.com/quorate/quorate/internal/codec"
	"github.com/quorate/quorate/internal/schema"
)

// Migrate returns the next version of a table, whose rows have the type V. List only the returned table in
// Define, and declare its indexes and watches on it.
//
//	var accountsV1 = quorate.NewTable[string, AccountV1]("accounts")
//	var accounts = quorate.Migrate(accountsV1, func(_ string, old AccountV1) Account { … })
//
// A row of the old version is converted whenever it is read, and the leader converts all rows in batches.
// convert must therefore depend only on its arguments. Rows keep their expiry. An index keeps its entries,
// unless it is renamed. Rename it if the conversion changes the rows' index keys.
//
// The migration begins when every running voter has a release that declares it, and the cluster level is 2 or
// above. Until then you can roll back to the older release, and only that release writes the table: a command
// that both releases have is executed by the older release, and other writes wait. Once the migration has
// begun, the older release is refused.
func Migrate[K, Old, V any](old Table[K, Old], convert func(key K, row Old) V) Table[K, V] {
	if old.impl == nil || convert == nil {
		panic("quorate: Migrate needs a table from quorate.NewTable and a function")
	}
	from, t := old.impl, NewTable[K, V](old.impl.name)
	t.impl.version, t.impl.previous = from.version+1, &from.tableInfo
	t.impl.upgrade = func(view *View, rowKey, stored []byte) []byte {
		defer from.explainPanic(view, rowKey)
		return t.impl.writeRow(view, nil, convert(from.readKey(view, rowKey), from.readRow(view, rowKey, stored)))
	}
	return t
}

// AtVersion sets the version of a table in its declaration, and returns the table. It replaces Migrate and the
// old type once the migration has finished. A table without either has version 1.
//
//	var accounts = quorate.NewTable[string, Account]("accounts").AtVersion(2)
func (t Table[K, V]) AtVersion(version int) Table[K, V] {
	t.impl.setVersion(version)
	return t
}

func (t *tableInfo) setVersion(version int) {
	if version < 1 || t.version != 1 {
		panic(fmt.Sprintf("quorate: table %q: AtVersion needs a positive number, and must directly follow NewTable", t.name))
	}
	t.version = version
}

// currentRow returns a stored row in the type of the table, without its version.
func (t *tableInfo) currentRow(view *View, rowKey, stored []byte) []byte {
	version, row := codec.SplitVersion(stored)
	if version == t.version {
		return row
	}
	if version > t.version || t.upgrade == nil {
		view.fault("row %.64q of table %s has version %d, which this release cannot convert to its version %d",
			rowKey[len(t.prefix):], t.name, version, t.version)
	}
	_, row = codec.SplitVersion(t.upgrade(view, rowKey, stored))
	return row
}

// explainPanic adds the row to the panic of a function that converts it.
func (t *tableInfo) explainPanic(view *View, rowKey []byte) {
	p := recover()
	if _, failed := p.(failure); failed {
		panic(p)
	}
	if p != nil {
		message := fmt.Sprintf("the migration of table %q panicked", t.name)
		view.fail(&Error{Code: CodePanicked, Message: message, cause: fmt.Errorf("%s for row %.64q: %v\n%s", message, rowKey[len(t.prefix):], p, debug.Stack())})
	}
}

// admitWrite ends the transaction if a write to a row has to wait for a migration. If the row is still in the
// table from which it is being moved, admitWrite moves it.
func (t *Tx) admitWrite(table *tableInfo, rowKey []byte) {
	if m := t.service.moves[table]; m != nil {
		m.admitWrite(t, rowKey)
	}
	if table.previous == nil {
		return
	}
	// Only a follower has to wait for a record: a leader records its tables first, and a test keeps no record.
	stage, version := schema.StageOf(t.state, table.recordKey)
	if version < table.version && (stage != schema.Unrecorded || t.at.Optimistic) {
		t.await(schema.NotReady{Table: table.name})
	}
}

// await ends the transaction or query with an error after which it is retried.
func (v *View) await(cause error) {
	v.fail(&Error{Code: CodeUnavailable, Message: cause.Error(), cause: cause})
}

// migrateRow implements engine.Hooks.MigrateRow.
func migrateRow(tx *Tx, name string, rowKey, stored []byte) (written int, duplicates string) {
	before := tx.writtenBytes
	if m := tx.service.retired[name]; m != nil {
		duplicates = m.moveRow(tx, rowKey, stored)
		return tx.writtenBytes - before, duplicates
	}
	t := tx.service.tables[name]
	if version, _ := codec.SplitVersion(stored); version == t.version || tx.expired(rowKey) {
		return 0, ""
	}
	stored = t.storable(&tx.View, rowKey, t.currentRow(&tx.View, rowKey, stored))
	tx.replace(rowKey, stored)
	t.checkEntries(tx, rowKey, stored)
	return tx.writtenBytes - before, ""
}

// storable returns a converted row with the version of the table.
func (t *tableInfo) storable(view *View, rowKey, row []byte) []byte {
	stored := append(codec.AppendVersion(nil, t.version), row...)
	if len(stored) > RowBytesMax {
		view.fail(Errorf(CodeTooLarge, "row %.64q of table %s has %d bytes after its migration, over the limit of %d", rowKey[len(t.prefix):], t.name, len(stored), RowBytesMax))
	}
	return stored
}

// checkEntries ends the transaction if a ready index lacks the entry of a converted row.
func (t *tableInfo) checkEntries(tx *Tx, rowKey, stored []byte) {
	if t.indexes == nil {
		return
	}
	row := t.decode(&tx.View, rowKey, stored)
	for _, x := range t.indexes {
		entry, err := x.entry(rowKey, row)
		if err != nil {
			tx.fail(err)
		}
		if entry == nil || !x.ready(&tx.View) {
			continue
		}
		if _, found := tx.state.Get(entry); !found {
			tx.fail(Errorf(CodeFailed, "the migration gives row %s another key in the index %q: give the index a new name", row, x.Name))
		}
	}
}
