package kv

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/redis/collection"
	"github.com/quorate/quorate/internal/types/jsonwire"
	"github.com/quorate/quorate/values"
)

// A record in exported rows has the revision of its last write, which may be left out, and one of five fields:
//
//	{"revision":3,"value":"green"}
//	{"revision":4,"hash":["name","ann","age",7]}
//	{"revision":5,"list":["a",2]}
//	{"revision":6,"set":["a","b"]}
//	{"revision":7,"zset":["ann",1.5,"bob","+Inf"]}
//
// A large collection has no such form: its record refers to the rows of another table.

var _ core.TextRow = (*record)(nil)

// valueField is the field of a string or an integer. Those of collections are their types.
const valueField = "value"

// FormatRow implements core.TextRow.
func (r *record) FormatRow() core.RowText {
	if r.value().Kind() == values.KindNone || collection.TypeOf(r.value()) != "" {
		return nil
	}
	field, value := valueField, r.value()
	if len(value.List()) > 0 {
		field, value = TypeOf(value), values.List(value.List()...)
	}
	if field == collection.Set {
		var members []quorate.Value
		for pair := range slices.Chunk(value.List(), 2) {
			members = append(members, pair[0])
		}
		value = values.List(members...)
	}
	text, err := value.AppendJSON(fmt.Appendf(nil, `{"revision":%d,%q:`, r.revision(), field))
	if err != nil {
		return nil
	}
	return append(text, '}')
}

// ParseRow implements core.TextRow.
func (r *record) ParseRow(text core.RowText) error {
	fields, err := jsonwire.Object(text)
	if err != nil {
		return err
	}
	revision := uint64(1) // 0 is the version of a missing key
	if raw, ok := fields["revision"]; ok {
		var given quorate.Value
		if given.UnmarshalJSON(raw) != nil || given.Int() < 1 {
			return fmt.Errorf(`field "revision" is %s, not a positive integer`, jsonwire.Describe(raw))
		}
		revision = uint64(given.Int())
		delete(fields, "revision")
	}
	names := slices.Collect(maps.Keys(fields))
	if len(names) != 1 || !slices.Contains([]string{valueField, collection.Hash, collection.List, collection.Set, collection.ZSet}, names[0]) {
		return errors.New("a row must have the field revision, and one of value, hash, list, set and zset")
	}
	var value quorate.Value
	if names[0] == valueField {
		err = value.UnmarshalJSON(fields[valueField])
	} else {
		value, err = parseCollection(names[0], fields[names[0]])
	}
	if err != nil {
		return fmt.Errorf("field %q %w", names[0], err)
	}
	*r = record{values.Uint(revision), value}
	return nil
}

// CheckRow implements core.TextRow.
func (r *record) CheckRow(key []byte, sizeLimit int) error {
	switch {
	case r[0].Kind() == values.KindNone && r.value().Kind() == values.KindNone:
		return errors.New("the row has no value")
	case len(r.value().Text()) > sizeLimit:
		return checkText(len(r.value().Text()), sizeLimit)
	}
	return checkLength(Key(key))
}

// CheckWrite returns why no operation writes the record under a key, or nil.
//
// Stored(v0.4.0): with that release, a service could store such records with Put.Apply, so CheckRow accepts them.
func (r *record) CheckWrite(key []byte) error {
	if !collection.IsInline(r.value()) && collection.TypeOf(r.value()) == "" {
		return checkRecord(Key(key), r.value())
	}
	return Key(key).check()
}

// parseCollection returns a small collection as the Redis commands would store it.
func parseCollection(typ string, raw json.RawMessage) (quorate.Value, error) {
	raws, err := jsonwire.List(raw)
	if err != nil {
		return quorate.Value{}, err
	}
	width := 1
	if typ == collection.Hash || typ == collection.ZSet {
		width = 2
	}
	if len(raws) == 0 || len(raws)%width != 0 {
		return quorate.Value{}, fmt.Errorf("has %d values, but needs at least one element, with %d values per element", len(raws), width)
	}
	var elements [][]quorate.Value
	for some := range slices.Chunk(raws, width) {
		element, err := parseElement(typ, some)
		if err != nil {
			return quorate.Value{}, fmt.Errorf("has a value that %w", err)
		}
		elements = append(elements, element)
	}
	if !collection.Fits(slices.Concat(elements...), len(elements)) {
		return quorate.Value{}, fmt.Errorf("is over the limit of %d elements or %d bytes in one row: use import for it", collection.ItemsMax, collection.BytesMax)
	}
	if typ == collection.List {
		return values.List(slices.Concat(elements...)...), nil
	}
	for i, element := range elements {
		if slices.ContainsFunc(elements[:i], func(other []quorate.Value) bool { return other[0].Equal(element[0]) }) {
			return quorate.Value{}, fmt.Errorf("has %.64q twice", element[0].Text())
		}
	}
	if typ == collection.ZSet {
		slices.SortFunc(elements, func(a, b []quorate.Value) int {
			return cmp.Or(cmp.Compare(a[1].Float(), b[1].Float()), cmp.Compare(a[0].Text(), b[0].Text()))
		})
	}
	return values.Map(slices.Concat(elements...)...), nil
}

// parseElement returns the stored values of an element: one in a list, and otherwise a name with its value.
func parseElement(typ string, raws []json.RawMessage) ([]quorate.Value, error) {
	var first, second quorate.Value
	err := first.UnmarshalJSON(raws[0])
	if err != nil {
		return nil, err
	}
	switch typ {
	case collection.List:
		return []quorate.Value{number(first.String())}, nil
	case collection.Set:
		second = values.Bool(true)
	case collection.Hash:
		err = second.UnmarshalJSON(raws[1])
		second = number(second.String())
	case collection.ZSet:
		second, err = parseScore(raws[1])
	}
	return []quorate.Value{values.Bytes(first.String()), second}, err
}

// parseScore parses a number, which may be in a string: JSON has no infinity.
func parseScore(raw json.RawMessage) (quorate.Value, error) {
	text := string(raw)
	if raw[0] == '"' {
		text = text[1 : len(text)-1]
	}
	score, err := strconv.ParseFloat(text, 64)
	if err != nil || math.IsNaN(score) {
		return quorate.Value{}, fmt.Errorf("is %s, not a score", jsonwire.Describe(raw))
	}
	return values.Float(score), nil
}
