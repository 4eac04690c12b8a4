package core

import (
	"reflect"
	"slices"

	"github.com/quorate/quorate/internal/base/syncmap"
)

// The packages kv, kv/redis and lease mark their operations and tables as built in. A built-in operation runs no user code, so
// it needs no guard (see userCodeOf). Lists for people show a service's own operations and tables before the built-in ones.

// builtInTypes is a set of the reflect.Types of commands and queries. The mark is on the type and not on one Operation,
// because a user may declare a built-in type again, under any name, and its Apply is still the library's code. A marker
// method would not do: a user's type that embeds a built-in type would inherit the method, although it has its own Apply.
var builtInTypes syncmap.Map

// MarkBuiltIn marks the struct type of a command or query as built in. It must be called before NewOperation gets the type.
// The methods of the type must not block or end the process, and must not pass their handle to user code.
func MarkBuiltIn(kind reflect.Type) { builtInTypes.Store(kind, true) }

func isBuiltIn(kind reflect.Type) bool {
	_, marked := builtInTypes.Load(kind)
	return marked
}

// BuiltIn reports whether the type of the operation is marked as built in.
func (o *Operation) BuiltIn() bool { return isBuiltIn(o.kind) }

// MarkBuiltIn marks the table as built in.
func (t *Table) MarkBuiltIn() { t.builtIn = true }

// BuiltInTables returns the names in RowTables that belong to package kv or lease.
func BuiltInTables(s *Service) []string {
	return slices.DeleteFunc(RowTables(s), func(name string) bool {
		table := s.tables[name]
		return table == nil || !table.builtIn
	})
}

// IsLocal reports whether the operation is a function of this process, and not a command or query that callers can name.
func (o *Operation) IsLocal() bool { return o.kind == nil }
