package storage

import "github.com/quorate/quorate/internal/core"

// A portion of a prefetcher ends at one of these limits. It takes about a millisecond, so starting its goroutine costs little.
const (
	portionKeysMax  = 1024
	portionBytesMax = 256 << 10
)

// prefetcher yields the keys of an iterator in portions, and reads each on another goroutine while the one before is used.
//
// Nothing waits for that goroutine. It ends with its portion, and at once when the iterator is closed.
type prefetcher struct {
	iter *viewIter
	// current is the portion in use, whose keys before at were yielded.
	current portion
	at      int
	// coming gets the next portion. It is nil before the first one.
	coming chan portion
}

// portion has the next keys of an iterator. more is false if they are its last ones.
type portion struct {
	keys []core.KeyValue
	more bool
}

// next returns the next key and its value.
func (p *prefetcher) next() (keyValue, bool) {
	for p.at == len(p.current.keys) {
		used := p.current.keys
		switch {
		case p.coming == nil:
			// This read opens the iterator. On another goroutine, it could do that after the caller has closed it.
			p.current, p.coming = p.read(nil), make(chan portion, 1)
		case p.current.more:
			p.current = <-p.coming
		default:
			return keyValue{}, false
		}
		if p.at = 0; p.current.more {
			go func() { p.coming <- p.read(used) }()
		}
	}
	one := p.current.keys[p.at]
	p.at++
	return keyValue{key: one.Key, value: one.Value}, true
}

// read returns the next portion, in the memory of a used one unless that is nil.
func (p *prefetcher) read(used []core.KeyValue) portion {
	if used == nil {
		used = make([]core.KeyValue, portionKeysMax)
	}
	keys, count, more := used[:portionKeysMax], 0, true
	for size := 0; more && count < len(keys) && size < portionBytesMax; {
		var added int
		added, more = p.iter.read(keys[count:])
		for _, one := range keys[count : count+added] {
			size += len(one.Key) + len(one.Value)
		}
		count += added
	}
	return portion{keys[:count], more}
}
