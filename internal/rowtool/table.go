// Package rowtool has what the tools of operators do with rows: it exports, imports, lists, shows and patches them as lines of JSON.
// Package core finds, converts and stores their bytes, and checks the rights. A program that only declares or calls a service does
// not link this package.
//
// It is tested through its callers:
//
//	go test ./rows ./internal/test/api ./internal/rowtool/...
package rowtool

import (
	"fmt"
	"reflect"

	"github.com/quorate/quorate/internal/base/syncmap"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/rowtool/rowjson"
	"github.com/quorate/quorate/internal/types/codec"
)

// table is a version of a table, with the JSON of its rows.
type table struct {
	core.Layout
	json rowjson.Codec
}

// codecs caches the rowjson.Codec of each pair of types.
var codecs syncmap.Map // [2]reflect.Type to rowjson.Codec

func newTable(layout core.Layout) *table {
	if layout.RowType == nil {
		return &table{layout, rowjson.Untyped{}}
	}
	types := [2]reflect.Type{layout.KeyType, layout.RowType}
	known, ok := codecs.Load(types)
	if !ok {
		known = rowjson.Typed(layout.KeyType, layout.RowType, layout.Key, layout.Row)
		codecs.Store(types, known)
	}
	return &table{layout, known.(rowjson.Codec)}
}

// tableOf returns the table that converts the rows under any name.
func tableOf(s *core.Service, name string) *table { return newTable(core.LayoutOf(s, name)) }

// untypedTable returns a table whose rows keep their stored bytes.
func untypedTable(name string) *table { return newTable(core.UntypedLayout(name)) }

// atVersion returns a version of the table, or nil if the release does not declare it.
func (t *table) atVersion(version int) *table {
	if version == t.Version {
		return t
	}
	layout, declared := t.AtVersion(version)
	if !declared {
		return nil
	}
	return newTable(layout)
}

// isDropped reports whether a migration deletes the table.
func (t *table) isDropped() bool { return t.Retired && t.MovesTo == "" }

// readable returns the version of the table that has stored a row, and the row as this release would encode it, with the
// fields that were appended since. If the row cannot be decoded, it is returned unchanged with the cause.
func (t *table) readable(stored []byte) (typed *table, encoded []byte, problem string) {
	version, content := codec.SplitVersion(stored)
	if typed = t.atVersion(version); typed == nil {
		return untypedTable(t.Name), stored, fmt.Sprintf("this release does not know version %d of the table", version)
	}
	value := reflect.New(typed.RowType).Elem()
	var unknown []byte
	err := typed.Row.Read(new(codec.Reader), content, value)
	if err == nil && typed.Row.Grows() {
		unknown, err = typed.Row.Unknown(new(codec.Reader), content)
	}
	if err == nil {
		encoded, err = typed.Row.Append(codec.AppendVersion(nil, version), value, unknown)
	}
	if err != nil {
		return typed, stored, fmt.Sprintf("the row is not a %s: %v", typed.RowType, err)
	}
	return typed, encoded, ""
}
