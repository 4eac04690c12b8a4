package bridge

import (
	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/engine"
)

// Table is a quorate.Table without the types of its keys and rows.
type Table = engine.Table[quorate.Tx, quorate.Reader, quorate.Executor]

// fullTable has the other methods of a Table.
type fullTable interface {
	SetIndirect(owned func(*quorate.View, acl.Ranges) []string)
	ShowAs(watch *quorate.Operation, show func(row any) quorate.Value, needs string)
	Filtered(show func(key any) bool) Table
}

// Indirect marks a table whose rows need no rights, because its operations check a key or a channel before
// they use them. owned returns prefixes of the state keys whose rows count as a part of the keys in some ranges.
func Indirect[K, V any](table quorate.Table[K, V], owned func(*quorate.View, acl.Ranges) []string) quorate.Table[K, V] {
	TableOf(table).(fullTable).SetIndirect(owned)
	return table
}

// WatchAs is quorate.Watch for a table whose rows are shown in JSON as the results of a function, and only to users who may also
// call another operation.
func WatchAs[K, V any](table quorate.Table[K, V], name, doc string, show func(V) quorate.Value, needs string) quorate.Operation {
	watch := quorate.Watch(table, name, doc)
	TableOf(table).(fullTable).ShowAs(&watch, func(row any) quorate.Value { return show(*row.(*V)) }, needs)
	return watch
}

// Filtered returns a table whose WatchJSON yields only the keys that show accepts; all if show is nil.
func Filtered[K, V any](table quorate.Table[K, V], show func(K) bool) Table {
	if show == nil {
		return TableOf(table)
	}
	return TableOf(table).(fullTable).Filtered(func(key any) bool { return show(*key.(*K)) })
}
