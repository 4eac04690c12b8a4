package core

import (
	"bytes"
	"reflect"

	"github.com/quorate/quorate/internal/types/codec"
)

// BoundKind is the function of package quorate that has made a bound.
type BoundKind uint8

// The kinds of bounds. The zero kind has no effect.
const (
	_ BoundKind = iota
	BoundFrom
	BoundAfter
	BoundBefore
	BoundUpTo
	BoundPrefix
	BoundFields
	BoundEqual
)

// Bound is a quorate.Bound without its type parameter.
type Bound struct {
	Kind   BoundKind
	Key    any // points to the key
	Fields int // of the key that count, for BoundFields
}

// encode returns the key of the bound after a prefix. It fails if PrefixFields was called with a number of fields that
// is not a prefix of the key of the named table or index.
func (b Bound) encode(view *Handle, name, prefix string, key codec.Key) []byte {
	switch {
	case b.Kind != BoundFields:
	case b.Fields > 0 && b.Fields < len(key):
		key = key[:b.Fields]
	case len(key) == 1:
		view.fault("PrefixFields(key, %d) for table %s, whose key is not a struct: use From, UpTo or Prefix", b.Fields, name)
	default:
		view.fault("PrefixFields(key, %d) for table %s, whose key has %d fields: use 1 to %d, or Get for a whole key",
			b.Fields, name, len(key), len(key)-1)
	}
	const keyBytesUsual = 32
	return key.Append(append(make([]byte, 0, len(prefix)+keyBytesUsual), prefix...), reflect.ValueOf(b.Key).Elem())
}

// keyRange is the keys of the state from start up to, but not including, end.
type keyRange struct{ start, end []byte }

// prefixRange returns the range of keys that begin with prefix.
func prefixRange(prefix string) keyRange { return keyRange{[]byte(prefix), prefixEnd([]byte(prefix))} }

// intersect limits the range by a bound with an encoded key.
func (s *keyRange) intersect(kind BoundKind, key []byte) {
	switch kind {
	case BoundFrom:
		s.raiseStart(key)
	case BoundAfter:
		s.raiseStart(successor(key))
	case BoundBefore:
		s.lowerEnd(key)
	case BoundUpTo:
		s.lowerEnd(successor(key))
	case BoundEqual:
		s.raiseStart(key)
		s.lowerEnd(successor(key))
	case BoundPrefix, BoundFields:
		s.raiseStart(key)
		s.lowerEnd(prefixEnd(key))
	}
}

func (s *keyRange) raiseStart(start []byte) {
	if bytes.Compare(start, s.start) > 0 {
		s.start = start
	}
}

func (s *keyRange) lowerEnd(end []byte) {
	if bytes.Compare(end, s.end) < 0 {
		s.end = end
	}
}

func (s *keyRange) empty() bool { return bytes.Compare(s.start, s.end) >= 0 }

// successor returns the first key after key, which is key with a zero byte appended.
func successor(key []byte) []byte { return append(key[:len(key):len(key)], 0) }

// prefixEnd returns the first key after all keys that begin with prefix. At least one byte of
// prefix is not 0xff.
func prefixEnd(prefix []byte) []byte {
	end := bytes.Clone(prefix)
	for end[len(end)-1] == 0xff {
		end = end[:len(end)-1]
	}
	end[len(end)-1]++
	return end
}
