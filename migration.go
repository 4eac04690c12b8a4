package quorate

import (
	"errors"
	"fmt"
	"reflect"
	"runtime/debug"

	"github.com/quorate/quorate/internal/engine"
	"github.com/quorate/quorate/internal/types/codec"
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
// The migration begins when every running voter has a release that declares it, the cluster level is 2 or above, and
// the leader has rehearsed all migrations of the release on all rows. Until then you can roll back to the older
// release, and only that release writes the table: a command that both releases have is executed by the older
// release, and other writes wait. Once the migration has begun, the older release is refused.
//
// If the rehearsal fails, the status names the row. Rows can then be read and deleted, and the last failed row can
// be overwritten. Package rows can replace each failed row in its old version.
func Migrate[K, Old, V any](old Table[K, Old], convert func(key K, row Old) V) Table[K, V] {
	var untyped conversion
	if convert != nil {
		untyped = func(from, into *slot) (bool, error) {
			*into.Row.(*V) = convert(*from.Key.(*K), *from.Row.(*Old))
			return true, nil
		}
	}
	return Table[K, V]{impl: nextVersion(old.impl, reflect.TypeFor[V](), untyped, false)}
}

// ErrDropRow is returned, or wrapped, by the function of TryMigrate or TryMove to delete a row instead of converting it.
var ErrDropRow = errors.New("the migration drops the row")

// TryMigrate is like Migrate, for a function that can fail. ErrDropRow deletes the row; an index that contains such a
// row needs a new name. Any other error fails the rehearsal, and each call that reads the row.
func TryMigrate[K, Old, V any](old Table[K, Old], convert func(key K, row Old) (V, error)) Table[K, V] {
	var untyped conversion
	if convert != nil {
		untyped = func(from, into *slot) (_ bool, err error) {
			*into.Row.(*V), err = convert(*from.Key.(*K), *from.Row.(*Old))
			return keepsRow(err)
		}
	}
	return Table[K, V]{impl: nextVersion(old.impl, reflect.TypeFor[V](), untyped, true)}
}

// keepsRow returns the results of a conversion whose function has returned an error, which may be nil.
func keepsRow(err error) (bool, error) {
	if errors.Is(err, ErrDropRow) {
		return false, nil
	}
	return err == nil, err
}

// conversion sets a slot of a new table or version from a slot of the old one, and reports whether the row is kept.
type conversion func(from, into *slot) (keep bool, err error)

// nextVersion returns the version of a table whose rows have another type. mayDrop is false if convert keeps every row.
// It panics without a table or a conversion.
func nextVersion(old *tableInfo, rowType reflect.Type, convert conversion, mayDrop bool) *tableInfo {
	if old == nil || convert == nil {
		panic("quorate: Migrate needs a table from quorate.NewTable and a function")
	}
	t := newTable(old.name, old.keyType, rowType)
	t.version, t.previous, t.dropsRows = old.version+1, old, mayDrop || old.dropsRows
	t.upgrade = func(view *View, rowKey, stored []byte) []byte {
		defer old.explainPanic(view, rowKey)
		if row := old.convert(view, rowKey, stored, t, convert); row != nil {
			return t.takeRow(view, nil, row)
		}
		return nil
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

// atVersion returns a version of the table, or nil if the release does not declare it.
func (t *tableInfo) atVersion(version int) *tableInfo {
	for t != nil && max(t.version, 1) != version {
		t = t.previous
	}
	return t
}

// isOlder reports whether a stored row has yet to be converted.
func (t *tableInfo) isOlder(stored []byte) bool {
	version, _ := codec.SplitVersion(stored)
	return version < t.version
}

// current returns a stored row as this version of the table stores it, or nil if a migration drops the row.
func (t *tableInfo) current(view *View, rowKey, stored []byte) []byte {
	version, _ := codec.SplitVersion(stored)
	if version == t.version {
		return stored
	}
	if version > t.version || t.previous == nil {
		view.fault("%s has version %d, which this release cannot convert to its version %d", t.rowName(rowKey), version, t.version)
	}
	if stored = t.previous.current(view, rowKey, stored); stored == nil {
		return nil
	}
	return t.upgrade(view, rowKey, stored)
}

// currentRow is current without the version.
func (t *tableInfo) currentRow(view *View, rowKey, stored []byte) []byte {
	_, row := codec.SplitVersion(t.current(view, rowKey, stored))
	return row
}

// convert returns a slot of another table with what a conversion makes of a row, or nil if it drops the row.
func (t *tableInfo) convert(view *View, rowKey, stored []byte, to *tableInfo, convert conversion) *slot {
	from, into := t.decode(view, rowKey, stored), to.slot()
	keep, err := convert(from, into)
	if err != nil {
		view.fail(Errorf(CodeFailed, "the migration of table %q failed for row %s: %.500s", t.name, t.keyText(rowKey), err.Error()))
	}
	from.release()
	if !keep {
		into.release()
		return nil
	}
	return into
}

// explainPanic adds the row to the panic of a function that converts it.
func (t *tableInfo) explainPanic(view *View, rowKey []byte) {
	p := recover()
	if _, failed := p.(failure); failed {
		panic(p)
	}
	if p != nil {
		message := fmt.Sprintf("the migration of table %q panicked", t.name)
		view.fail(&Error{Code: CodePanicked, Message: message, cause: fmt.Errorf("%s for row %s: %v\n%s", message, t.keyText(rowKey), p, debug.Stack())})
	}
}

// attempt returns the failure of a conversion, instead of ending the transaction or query. fn must not write.
func (v *View) attempt(fn func()) (err error) {
	before := v.err
	defer func() { v.err = before }()
	defer recoverFailure(&err)
	fn()
	return nil
}

// checkConverted fails if a row of the table is over a limit after its migration.
func (t *tableInfo) checkConverted(view *View, oldKey, newKey, stored []byte) {
	if len(stored) > RowBytesMax {
		view.checkRowSize(fmt.Sprintf("%s has %d bytes after its migration,", t.rowName(oldKey), len(stored)), len(stored))
	}
	if len(newKey) > KeyBytesMax && engine.CountedKeyBytes(newKey) > KeyBytesMax {
		view.fail(Errorf(CodeTooLarge, "%s has a key of %d bytes after its migration, over the limit of %d", t.rowName(oldKey), len(newKey), KeyBytesMax))
	}
}

// rowName names a row in a message.
func (t *tableInfo) rowName(rowKey []byte) string {
	return fmt.Sprintf("row %s of table %q", t.keyText(rowKey), t.name)
}

func showKey(key codec.Key, keyType reflect.Type, stored []byte) string {
	value := reflect.New(keyType).Elem()
	if _, ok := key.Read(value, stored); !ok {
		return fmt.Sprintf("%.200q", stored)
	}
	if value.Kind() == reflect.String || value.Kind() == reflect.Slice {
		return fmt.Sprintf("%.200q", value.Interface())
	}
	return fmt.Sprintf("%.200s", fmt.Sprintf("%+v", value.Interface()))
}
