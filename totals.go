package quorate

import (
	"iter"
	"reflect"

	"github.com/quorate/quorate/internal/core"
)

// Totals has the count and the sum of the rows of a table, for each group of type G. Each write to the table updates it.
//
// Totals are a kind of Index, and the leader fills them in the same way. A result is always exact. Until they are Ready, a read
// scans the table, or fails with CodeUnavailable if the table is too large for that. A read needs the right to read the table.
type Totals[G any] struct {
	_    [0]*G // totals with other groups cannot be converted to these
	impl *core.Index
}

// Total is the number of rows in a group, and the sum of their amounts.
type Total struct{ Count, Sum int64 }

// NewTotals returns the totals of the rows for which fn returns true. The function also returns the group of the row, which may
// have any type that a key may have, and its amount. The rules of NewIndex for the function and the name apply.
//
//	var spent = quorate.NewTotals(orders, "spent", func(_ int64, o Order) (string, int64, bool) { return o.Customer, o.Cents, true })
//
// A row for which fn returns true cannot expire: such a write fails with CodeInvalid. Rows that were stored earlier, or are
// restored, keep their expiry, and the totals are not Ready until those rows are gone.
//
// After Migrate, the totals are filled again, and the status shows them with the version, as in "spent@v2". An Update on a
// follower conflicts on the totals that it reads, and not on those that it only changes.
func NewTotals[G, K, V any](table Table[K, V], name string, fn func(K, V) (group G, amount int64, ok bool)) Totals[G] {
	return Totals[G]{impl: core.NewTotals(table.impl, name, reflect.TypeFor[G](), reflect.TypeFor[Total](), totalsFunc(fn))}
}

// NewMultiTotals is like NewTotals, but a row has amounts in any number of groups. The function calls add for each, before it returns:
//
//	var revenue = quorate.NewMultiTotals(orders, "revenue", func(_ int64, o Order, add func(item string, cents int64)) {
//		for _, line := range o.Lines {
//			add(line.Item, line.Cents)
//		}
//	})
//
// A row that repeats a group counts once in it, with the sum of those amounts. A write fails with CodeOverflow if that sum does not
// fit an int64, and with CodeTooLarge if it gives a row more than 1,000 different groups.
func NewMultiTotals[G, K, V any](table Table[K, V], name string, fn func(key K, row V, add func(group G, amount int64))) Totals[G] {
	return Totals[G]{impl: core.NewMultiTotals(table.impl, name, reflect.TypeFor[[]share[G]](), reflect.TypeFor[Total](), multiTotalsFunc(fn))}
}

func (t Totals[G]) corePart() core.Part { return t.impl }

// Get returns the total of a group, which is zero if the group has no rows. It fails with CodeOverflow while the sum does not fit
// an int64. Writes to the table continue meanwhile, and the sum is exact once it fits again.
func (t Totals[G]) Get(from Reader, group G) Total {
	s := t.impl.GroupSlot()
	if into, ok := s.Key.(*G); ok {
		*into = group
	}
	count, sum := t.impl.Total(from.handle(), s)
	return Total{Count: count, Sum: sum}
}

// Range yields the groups within all bounds that have rows, in ascending order. It fails like Get. See PageOf for pages.
func (t Totals[G]) Range(from Reader, bounds ...Bound[G]) iter.Seq2[G, Total] {
	return typedRows[G, Total](t.impl.ScanGroups(from.handle(), untypedBounds(bounds), false))
}

// Backward is like Range, but in descending order.
func (t Totals[G]) Backward(from Reader, bounds ...Bound[G]) iter.Seq2[G, Total] {
	return typedRows[G, Total](t.impl.ScanGroups(from.handle(), untypedBounds(bounds), true))
}

// Ready reports whether the totals are filled, so that a read neither scans the table nor waits for the fill. To change the
// function without a pause, list both the old and the new totals in Define, and read the old ones until the new ones are Ready.
func (t Totals[G]) Ready(from Reader) bool { return t.impl.IsFilled(from.handle()) }
