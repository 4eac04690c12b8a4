// Package multidb selects one of the numbered databases of package kv, for a call or within an operation.
package multidb

import (
	"context"
	"iter"
	"slices"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/core/watchstep"
)

// NewTable returns the table of a database.
func NewTable[K, V any](database int) quorate.Table[K, V] {
	table := quorate.NewTable[K, V](acl.KeyTableOf(database))
	bridge.Table(table).SetDatabase(database)
	return table
}

// WatchAll yields the changes of all databases after a revision, given the table of database 0.
func WatchAll(ctx context.Context, first *core.Table, on quorate.Executor, after uint64) iter.Seq2[watchstep.Page, error] {
	return first.WatchEncoded(ctx, bridge.Executor(on), after, []byte(core.AfterDatabases))
}

// DatabasesOf returns the number of databases of a service: 1 unless it includes package kv and has no table of its
// own with the name of a database.
func DatabasesOf(s *quorate.Service) int {
	if bridge.Service(s).Info().Databases {
		return acl.Databases
	}
	return 1
}

// DatabaseOf returns the database of a view or a transaction.
func DatabaseOf(from quorate.Reader) int { return bridge.HandleOf(from).At().Database }

// SelectDatabase changes the database of a view. The caller has checked it with CheckDatabase.
func SelectDatabase(view *quorate.View, database int) { bridge.Handle(view).At().Database = database }

// InDatabase runs fn while a view has another database.
func InDatabase(view *quorate.View, database int, fn func()) {
	defer SelectDatabase(view, DatabaseOf(view))
	SelectDatabase(view, database)
	fn()
}

// CheckDatabase returns an error if the service does not have a database.
func CheckDatabase(view *quorate.View, database int) error {
	if s := bridge.ServiceOf(view); database != 0 && s != nil && DatabasesOf(s) == 1 {
		return quorate.Errorf(quorate.CodeInvalid, "service %q has only database 0", s.Name())
	}
	return nil
}

// Database is an Executor that runs its calls in a database.
type Database struct {
	quorate.Executor
	Number int
}

// OnDatabase returns an Executor for a database. That of database 0 is on itself.
func OnDatabase(on quorate.Executor, database int) quorate.Executor {
	if database == 0 {
		return on
	}
	return Database{on, database}
}

// Execute implements quorate.Executor.
func (d Database) Execute(ctx context.Context, calls []quorate.Call) []quorate.Reply {
	calls = slices.Clone(calls)
	for i := range calls {
		bridge.Raw(&calls[i]).Database = d.Number
	}
	return d.Executor.Execute(ctx, calls)
}

// Unwrap returns the Executor of database 0.
func (d Database) Unwrap() quorate.Executor { return d.Executor }
