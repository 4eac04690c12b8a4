package bridge

import (
	"reflect"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/core"
)

// BuiltInWrite is quorate.Write for a command of the library, which runs without a guard: see core.MarkBuiltIn.
func BuiltInWrite[C quorate.Command[R], R any](name, doc string) quorate.Operation {
	core.MarkBuiltIn(reflect.TypeFor[C]())
	return quorate.Write[C, R](name, doc)
}

// BuiltInRead is BuiltInWrite for a query.
func BuiltInRead[Q quorate.Query[R], R any](name, doc string) quorate.Operation {
	core.MarkBuiltIn(reflect.TypeFor[Q]())
	return quorate.Read[Q, R](name, doc)
}

// BuiltInTable marks a table as built in, and returns it: see core.BuiltInTables.
func BuiltInTable[K, V any](table quorate.Table[K, V]) quorate.Table[K, V] {
	Table(table).MarkBuiltIn()
	return table
}
