package bridge

import (
	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/core"
)

// Indirect returns a table whose rows need no rights: see core.Table.SetIndirect.
func Indirect[K, V any](table quorate.Table[K, V], owned func(*quorate.View, acl.Ranges) []string) quorate.Table[K, V] {
	Table(table).SetIndirect(func(h *core.Handle, keys acl.Ranges) []string { return owned(View(h), keys) })
	return table
}
