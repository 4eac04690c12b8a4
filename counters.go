package quorate

import "fmt"

// Counters is a table of integers. A counter that does not exist is 0.
type Counters[K any] struct{ Table[K, int64] }

// NewCounters returns the counters with the given name. See NewTable.
func NewCounters[K any](name string) Counters[K] {
	t := NewTable[K, int64](name)
	t.impl.counters = true
	return Counters[K]{t}
}

// Formerly is Table.Formerly for counters.
func (c Counters[K]) Formerly(names ...string) Counters[K] {
	return Counters[K]{c.Table.Formerly(names...)}
}

// Add adds n to a counter and returns the sum. It keeps the expiry of the counter. An overflow ends
// the transaction with CodeOverflow.
func (c Counters[K]) Add(tx *Tx, key K, n int64) int64 {
	defer tx.leave()
	if !tx.enter() {
		return 0
	}
	rowKey := c.open(&tx.View).stateKey(&tx.View, key, toRead|toWrite)
	tx.unmoved(c.info(), rowKey) // fails for a row that cannot be converted, which beforeWrite would discard
	old := tx.beforeWrite(&c.impl.tableInfo, rowKey)
	var was int64
	if stored, ok := tx.get(rowKey); ok {
		was = c.impl.readRow(&tx.View, rowKey, stored)
	}
	sum := was + n
	if (sum > was) != (n > 0) {
		tx.fail(Errorf(CodeOverflow, "counter %.64s of %s is %d: adding %d does not fit 64 bits", fmt.Sprint(key), c.impl.name, was, n))
	}
	tx.replace(rowKey, c.impl.writeRow(&tx.View, rowKey, sum))
	tx.afterWrite(old)
	return sum
}
