package multidb

import (
	"context"
	"iter"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/base/level"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
)

// databases implements core.Databases.
type databases struct{}

var tableNames = func() (names []string) {
	for database := range acl.Databases {
		names = append(names, acl.KeyTableOf(database))
	}
	return names
}()

// afterDatabases is a key of the state after the keys of all databases. A watch of database 0 that ends there follows all.
const afterDatabases = acl.KeyTable + "/"

// NewTable returns the table of a database.
func NewTable[K, V any](database int) quorate.Table[K, V] {
	table := quorate.NewTable[K, V](tableNames[database])
	if database != 0 {
		bridge.TableOf(table).SetDatabase(databases{}, database)
	}
	return table
}

// WatchAll yields the changes of all databases after a revision, given the table of database 0.
func WatchAll(ctx context.Context, first *core.Table, on quorate.Executor, after uint64) iter.Seq2[core.Page, error] {
	return first.WatchEncoded(ctx, bridge.Executor(on), after, []byte(afterDatabases))
}

func (databases) Tables() []string { return tableNames }

func (databases) Check(at int) error {
	if at == level.First {
		return ErrDatabaseLevel
	}
	return nil
}

func (databases) Followed(table string, step core.Step, user *acl.User) (others []string) {
	if table != acl.KeyTable || string(step.End) != afterDatabases {
		return nil
	}
	for database := 1; database < acl.Databases; database++ {
		if user == nil || user.MayReadDatabase(database) {
			others = append(others, tableNames[database])
		}
	}
	return others
}
