package memtable

import (
	"bytes"
	"encoding/binary"
	"slices"
)

// To compare two keys in the arena means to wait for memory twice. So a sort copies seven bytes of each key, after the
// prefix that all have in common, and sorts these numbers. It does the same with each group of keys that they do not
// tell apart.

// abbreviated is a record with a number to sort it by.
type abbreviated struct {
	number  uint64
	address uint32
}

const (
	// abbreviatedBytes is how many bytes of a key are in the number. Its last byte is how many the key has from there on,
	// up to one more, so that a key sorts before the same one with zeros at its end.
	abbreviatedBytes = 7
	// radixMin is the number of keys from which a radix sort is faster than comparisons.
	radixMin = 48
)

// sort sorts the addresses of records by their keys, which are distinct.
func (a *arena) sort(addresses []uint32) {
	all, spare := make([]abbreviated, len(addresses)), make([]abbreviated, len(addresses))
	for i, address := range addresses {
		all[i] = abbreviated{uint64(address), address}
	}
	if len(all) >= radixMin {
		radixSort(all, spare) // so the arena is read from its start to its end
	}
	a.sortAfter(0, all, spare)
	for i := range all {
		addresses[i] = all[i].address
	}
}

// sortAfter sorts records whose keys have so many first bytes in common. spare is memory of the same length.
func (a *arena) sortAfter(common int, all, spare []abbreviated) {
	if len(all) < radixMin {
		slices.SortFunc(all, func(x, y abbreviated) int { return bytes.Compare(a.key(x.address), a.key(y.address)) })
		return
	}
	common += a.commonPrefix(common, all)
	for i := range all {
		var number [8]byte
		rest := a.key(all[i].address)[common:]
		copy(number[:], rest)
		number[abbreviatedBytes] = byte(min(len(rest), abbreviatedBytes+1))
		all[i].number = binary.BigEndian.Uint64(number[:])
	}
	radixSort(all, spare)
	for len(all) > 0 {
		n := 1
		for n < len(all) && all[n].number == all[0].number {
			n++
		}
		if n > 1 {
			a.sortAfter(common+abbreviatedBytes, all[:n], spare[:n])
		}
		all = all[n:]
	}
}

// commonPrefix returns how many bytes the keys have in common after a position.
func (a *arena) commonPrefix(from int, all []abbreviated) int {
	prefix := a.key(all[0].address)[from:]
	for _, other := range all[1:] {
		if key := a.key(other.address)[from:]; !bytes.HasPrefix(key, prefix) {
			n := 0
			for n < len(key) && key[n] == prefix[n] {
				n++
			}
			if prefix = prefix[:n]; n == 0 {
				break
			}
		}
	}
	return len(prefix)
}

// radixSort sorts by number, and keeps the order of equal ones. It skips the bytes in which all are equal.
func radixSort(all, spare []abbreviated) {
	var differ uint64
	for i := range all {
		differ |= all[i].number ^ all[0].number
	}
	from, to := all, spare
	for shift := 0; shift < 64; shift += 8 {
		if byte(differ>>shift) == 0 {
			continue
		}
		var next [256]int // the count of each byte, and then its next position
		for i := range from {
			next[byte(from[i].number>>shift)]++
		}
		at := 0
		for b, count := range next {
			next[b], at = at, at+count
		}
		for _, one := range from {
			b := byte(one.number >> shift)
			to[next[b]] = one
			next[b]++
		}
		from, to = to, from
	}
	copy(all, from)
}
