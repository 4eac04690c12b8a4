package bridge

import (
	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/core"
)

// TableOf returns a table without the types of its keys and rows; nil for the zero Table.
func TableOf[K, V any](table quorate.Table[K, V]) *core.Table {
	return core.Hooks.PartOf(table).(*core.Table)
}

// Executor returns an Executor for the watches of a core.Table.
func Executor(on quorate.Executor) core.Executor { return core.Hooks.ExecutorOf(on) }

// Indirect returns a table whose rows need no rights: see core.Table.SetIndirect.
func Indirect[K, V any](table quorate.Table[K, V], owned func(*quorate.View, acl.Ranges) []string) quorate.Table[K, V] {
	TableOf(table).SetIndirect(func(h *core.Handle, keys acl.Ranges) []string { return owned((*quorate.View)(h), keys) })
	return table
}
