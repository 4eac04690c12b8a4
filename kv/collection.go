package kv

import (
	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/redis/collection"
	"github.com/quorate/quorate/values"
)

// Load returns the value stored under a key, of kind None if the key does not exist. It is intended
// for package kv/redis: a large collection is returned in a form that only package collection can
// read. Other callers should use Get.
func Load(from quorate.Reader, key Key) quorate.Value {
	value, _ := read(from, key)
	return value
}

// Store stores a collection that package kv/redis has written, and keeps the expiry of the key. Grown has
// no effect.
func Store(tx *quorate.Tx, key Key, value quorate.Value, grown bool) {
	storeKeepExpiry(tx, key, value)
}

// isRecord reports whether a key of the state is that of a record.
func isRecord(stateKey []byte) bool {
	_, _, ok := acl.CutStateKey(stateKey)
	return ok
}

// stored returns the values of keys for package collection.
func stored(from quorate.Reader) collection.Stored {
	return func(database int, key string) quorate.Value {
		r, _ := tables[database].Get(from, Key(key))
		return r.value()
	}
}

// shownBytesMax bounds the memory of a collection that is returned as one value. Each element takes some
// 50 bytes more than its text.
const shownBytesMax = 4 << 20

// shown returns a stored value as operations return it: collections as maps and lists, a stream as shownStream does. One that is too
// large is an empty list, which no key can hold.
func shown(from quorate.Reader, value quorate.Value) quorate.Value {
	return shownWithin(from, value, shownBytesMax)
}

// shownWithin is shown with another limit for a collection.
func shownWithin(from quorate.Reader, value quorate.Value, bytesMax int) quorate.Value {
	typ := collection.TypeOf(value)
	if typ == "" {
		return value
	}
	view := bridge.HandleOf(from)
	view.BeginSpan()
	defer view.EndSpan()
	large := collection.Open(from, value)
	slice := large.Slice
	if typ == collection.Stream {
		slice = large.Entries
	}
	list, err := slice(0, large.Len(), bytesMax)
	switch {
	case err != nil:
		return values.List()
	case typ == collection.List:
		return values.List(list...)
	case typ == collection.Stream:
		return shownStream(list, large.State)
	}
	return values.Map(list...)
}

// shownStream returns a stream as {"entries":[["5-0",["field","value"]]],"last_id":"5-0"}. No other map begins with a list.
func shownStream(entries []quorate.Value, state collection.StreamState) quorate.Value {
	return values.Map(values.Bytes("entries"), values.List(entries...), values.Bytes("last_id"), values.Bytes(state.Last.String()))
}

// isTooLarge reports whether a value is a collection that shown does not return.
func isTooLarge(v quorate.Value) bool { return v.Kind() == values.KindList && len(v.List()) == 0 }
