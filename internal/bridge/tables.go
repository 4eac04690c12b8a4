package bridge

import (
	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/engine"
)

// Table is a quorate.Table without the types of its keys and rows.
type Table = engine.Table[quorate.Tx, quorate.Reader, quorate.Executor]

// typedTable has the other methods of the Table for a quorate.Table[K, V]. A hook cannot have type parameters.
type typedTable[K, V any] interface {
	SetIndirect(owned func(*quorate.View, acl.Ranges) []quorate.Bound[K])
	ShowAs(watch *quorate.Operation, show func(V) quorate.Value, needs string)
	Filtered(show func(K) bool) Table
}

func typed[K, V any](table quorate.Table[K, V]) typedTable[K, V] {
	return TableOf(table).(typedTable[K, V])
}

// Indirect marks a table whose rows need no rights, because its operations check a key or a channel before
// they use them. owned returns the rows that count as a part of the keys in some ranges.
func Indirect[K, V any](table quorate.Table[K, V], owned func(*quorate.View, acl.Ranges) []quorate.Bound[K]) quorate.Table[K, V] {
	typed(table).SetIndirect(owned)
	return table
}

// WatchAs is quorate.Watch for a table whose rows are shown in JSON as the results of a function, and only to users who may also
// call another operation.
func WatchAs[K, V any](table quorate.Table[K, V], name, doc string, show func(V) quorate.Value, needs string) quorate.Operation {
	watch := quorate.Watch(table, name, doc)
	typed(table).ShowAs(&watch, show, needs)
	return watch
}

// Filtered returns a table whose WatchJSON yields only the keys that show accepts; all if show is nil.
func Filtered[K, V any](table quorate.Table[K, V], show func(K) bool) Table {
	return typed(table).Filtered(show)
}
