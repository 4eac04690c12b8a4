package kv

import (
	"cmp"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/redis/collection"
	"github.com/quorate/quorate/values"
)

// A value is an integer, a string or a collection. A small collection is stored under its key as a
// whole, and a large one by package collection:
//
//	hash   a map whose values are integers and strings    {"name":"ann","age":7}
//	list   a list of integers and strings                 ["a","b",3]
//	set    a map whose values are true                    {"a":true,"b":true}
//	zset   a map of scores, the lowest first              {"ann":1,"bob":2.5}
//
// None is empty: a key without elements is deleted. A stream is always stored by package collection, and may be empty.

// TypeOf returns the type of a value as Redis names it: string, which includes integers, hash,
// list, set, zset or stream, or none for a missing value.
func TypeOf(v quorate.Value) string {
	switch v.Kind() {
	case values.KindNone:
		return "none"
	case values.KindList:
		return cmp.Or(collection.TypeOf(v), "list")
	case values.KindMap:
		switch v.List()[1].Kind() {
		case values.KindBool:
			return "set"
		case values.KindFloat:
			return "zset"
		case values.KindList:
			return collection.Stream
		case values.KindMap: // the marker of omitted
			return v.List()[1].Field("type").Text()
		}
		return "hash"
	}
	return TypeString
}

// sizeOf returns what a value counts toward the limits of results: the bytes of a string, or the
// memory of a collection.
func sizeOf(v quorate.Value) int {
	if len(v.List()) > 0 {
		return v.Size()
	}
	return len(v.Text())
}

// TypeString is the type of strings and integers.
const TypeString = "string"

// readString is read for operations on strings and integers. If the key holds a collection, the
// error has code quorate.CodeWrongType, and its Value is the type of the collection.
func readString(from quorate.Reader, key Key) (quorate.Value, bool, error) {
	value, found := read(from, key)
	if err := checkString(key, value); err != nil {
		return quorate.Value{}, found, err
	}
	return value, found, nil
}

func checkString(key Key, value quorate.Value) error {
	if value.Kind() != values.KindList && value.Kind() != values.KindMap {
		return nil
	}
	t := TypeOf(value)
	err := quorate.Errorf(quorate.CodeWrongType, "key %.64q holds a %s, not a string or an integer", string(key), t)
	err.Value = values.Bytes(t)
	return err
}

// Type returns the type of the value under a key, as TypeOf does.
type Type struct{ Key Key }

// Validate returns an error if the key is invalid.
func (t Type) Validate() error { return checkRecord(t.Key) }

// Read implements quorate.Query.
func (t Type) Read(view *quorate.View) (string, error) {
	value, _ := read(view, t.Key)
	return TypeOf(value), nil
}
