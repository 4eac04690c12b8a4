package quorate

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
	return c.impl.add(tx, withKey(c.impl, key), n)
}
