package quorate

import "iter"

// Keys yields the table key and the index key of each entry within all bounds, in the order of Range. A row with several keys
// appears once for each. Keys reads no rows once the index is Ready.
func (x Index[I, K, V]) Keys(from Reader, bounds ...Bound[I]) iter.Seq2[K, I] {
	return typedRows[K, I](x.impl.ScanKeys(from.handle(), untypedBounds(bounds)))
}

// Count returns how many rows Range would yield. Its time grows with the number of entries. Once the index is Ready, it reads
// rows only if they have several keys and number some hundred thousand, or after Resume.
func (x Index[I, K, V]) Count(from Reader, bounds ...Bound[I]) int {
	return x.impl.Count(from.handle(), untypedBounds(bounds))
}
