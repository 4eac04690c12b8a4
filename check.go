package quorate

import "github.com/quorate/quorate/internal/core"

// Check returns a part of a service that refuses to store a row for which fn returns an error. Every service that has the table must
// list it in Define. The function must depend only on its arguments.
//
//	var validOrder = quorate.Check(orders, "orders.valid", func(_ int64, o Order) error {
//		if o.Cents < 0 {
//			return errors.New("the amount is negative")
//		}
//		return nil
//	})
//
// It runs on every write: in commands, Update, triggers, schedules and backfills, and for package rows. Its error ends the transaction
// or the innermost Savepoint, and reaches the caller. An error without a code becomes CodeInvalid.
//
// Rows that were stored without the check can still be read, corrected and deleted, and a migration or the restore of a whole backup
// keeps them. The command upgrade check names them.
func Check[K, V any](table Table[K, V], name string, fn func(key K, row V) error) Part {
	return part{core.NewCheck(table.impl, name, checkFunc(fn))}
}
