package kv

import (
	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/redis/collection"
	"github.com/quorate/quorate/values"
)

// keyValues lets package kv/redis reach the values of keys.
var keyValues = bridge.Extend(core.Extension{Name: "values of package kv", Value: collection.KeyValues{
	Load: func(from quorate.Reader, key string) quorate.Value {
		value, _ := read(from, Key(key))
		return value
	},
	Store: func(tx *quorate.Tx, key string, value quorate.Value) { storeKeepExpiry(tx, Key(key), value) },
}})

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
// large is the marker of omitted.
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
		return omitted(value)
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

// omitted returns the marker for a stored collection whose elements are left out: {"omitted":{"type":"hash"}}. No key can hold it,
// since no other map has a map as its first value.
func omitted(value quorate.Value) quorate.Value {
	typ := collection.TypeOf(value)
	marker := []quorate.Value{values.Bytes("omitted"), values.Map(values.Bytes("type"), values.Bytes(typ))}
	if typ == collection.Stream {
		marker = append(marker, values.Bytes("last_id"), values.Bytes(collection.StreamStateOf(value).Last.String()))
	}
	return values.Map(marker...)
}

// isTooLarge reports whether a value is the marker of a collection that shown does not return.
func isTooLarge(v quorate.Value) bool {
	return v.Kind() == values.KindMap && len(v.List()) >= 2 && v.List()[1].Kind() == values.KindMap
}
