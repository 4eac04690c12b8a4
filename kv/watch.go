package kv

import (
	"context"
	"iter"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/redis/collection"
)

// watch publishes the keys. A user needs GET too: in the rules of Redis, +watch allows no reading.
var watch = func() quorate.Operation {
	op := quorate.Watch(tables[0], "WATCH", "Follow the keys and their changes.")
	bridge.Operation(&op).ShowAs(func(row any) quorate.Value { return watched(*row.(*record)) }, "GET")
	return op
}()

// Watch yields the changes of the keys of database 0 after a revision, as quorate.Table.Watch does. The values
// are as Get returns them, except for a stream, and for a hash, list, set or sorted set with more than 64 elements or
// 8 KiB. Their value is a marker such as {"omitted":{"type":"hash"}}, which no key can hold: read the key then.
// TypeOf returns the type in a marker. The marker of a stream also has the field last_id.
func Watch(ctx context.Context, on quorate.Executor, after uint64, bounds ...quorate.Bound[Key]) iter.Seq2[quorate.Changes[Key, quorate.Value], error] {
	return WatchDatabase(ctx, on, 0, after, bounds...)
}

// WatchDatabase is like Watch, for the given database.
func WatchDatabase(ctx context.Context, on quorate.Executor, database int, after uint64, bounds ...quorate.Bound[Key]) iter.Seq2[quorate.Changes[Key, quorate.Value], error] {
	return func(yield func(quorate.Changes[Key, quorate.Value], error) bool) {
		if err := checkDatabase(new(int64(database))); err != nil {
			yield(quorate.Changes[Key, quorate.Value]{}, err)
			return
		}
		for stored, err := range tables[database].Watch(ctx, on, after, bounds...) {
			changes := quorate.Changes[Key, quorate.Value]{Revision: stored.Revision, Reset: stored.Reset}
			changes.Rows = make([]quorate.Change[Key, quorate.Value], len(stored.Rows))
			for i, c := range stored.Rows {
				changes.Rows[i] = quorate.Change[Key, quorate.Value]{Key: c.Key, Expired: c.Expired}
				if c.Row != nil {
					changes.Rows[i].Row = new(watched(*c.Row))
				}
			}
			if !yield(changes, err) {
				return
			}
		}
	}
}

// watched returns what a watcher gets of a record. The elements of a large collection are in other rows.
func watched(r record) quorate.Value {
	if collection.TypeOf(r.value()) == "" {
		return r.value()
	}
	return omitted(r.value())
}
