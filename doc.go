// Package quorate replicates the state of services that are written in Go. Their operations are
// durable and linearizable, and take effect exactly once.
//
// An operation is a struct with one method. Its fields are the arguments. A service lists the
// operations, and the tables that hold their data:
//
//	type Take struct{ Queue string }
//
//	var next = quorate.NewCounters[string]("next")
//
//	func (t Take) Apply(tx *quorate.Tx) (int64, error) { return next.Add(tx, t.Queue, 1), nil }
//
//	var Service = quorate.Define("tickets", next, quorate.Write[Take]("TAKE", "Take a ticket."))
//
// Package node runs a service on each machine of a cluster. Operations are called on a node, or on
// a client from package client:
//
//	ticket, err := quorate.Do(ctx, n, Take{Queue: "visa"})
//
// The leader runs a command and replicates what it wrote. A command is therefore ordinary code: it
// may read the clock, draw random numbers and change from release to release. However, it runs
// again if its writes were not committed, so it must have no other side effects.
//
// # Which name to use
//
//   - To declare an operation: [Write] for a [Command] and [Read] for a [Query], listed in [Define]. It fails with [Errorf],
//     and returns [Blocked] if its caller may [Wait].
//   - To store data: a [Table] from [NewTable], [NewCounters] for counters, [NewIndex] or [NewMultiIndex] to find rows by
//     other keys, and [NewTotals] or [NewMultiTotals] for their counts and sums. Their
//     methods take the [Tx] of a command; those that only read take a [View] as well. [PageOf] lists either in pages.
//   - To call: [Do] for a command, and [Ask] for a query. Add [Once] if you will retry the command yourself, and [Stale] if an
//     older answer will do. [Service.Call] and [Executor] are for batches and for servers of your own.
//   - To use one operation inside another: [DoIn] and [AskIn]. [Tx.Savepoint] lets any other code fail alone.
//   - To run a function without declaring it: Update or View of a [DB], and [UpdateOnce] to retry safely. They need a node or a
//     server in this process. Prefer a command for rows that many callers change.
//   - To refuse rows: [Table.Insert] for a key that exists, and a [Check] for any rule about one row.
//   - To act at a later time: a [Schedule]. To act outside the cluster, as by sending mail: package outbox.
//   - To react to changes: [Table.Watch] follows a table, and the function [Watch] allows that to clients. A [Trigger] runs on
//     the leader, and can write.
//   - To change a table in a later release: [Migrate] for the type of its rows, [Move] for its key, [Rename] for its name, and
//     [Drop] to delete it. [TryMigrate] and [TryMove] are for a conversion that can fail. [NewBackfill] fills a new field or
//     table instead, without a pause and with a way back. [RemovedField] lets a field leave a result.
//   - To inspect an error: errors.Is or [CodeOf], and [OutcomeUnknown] before you repeat a command without Once.
//   - To run the service: package cli makes a whole program, package server runs a node with its APIs in your own program,
//     and package quoratetest tests it.
//
// # Storing a row
//
// Use [Table.Put] unless the row expires, or is unrelated to the row that it replaces. [Table.Insert] refuses a key that
// exists. The other methods store the row in either case:
//
//	                     expiry     attachment to a session, and fields that only a newer release knows
//	Put                  refused    kept
//	PutWithExpiry        set        kept
//	Replace              kept       kept
//	Overwrite            removed    discarded
//	OverwriteWithExpiry  set        discarded
//
// # Types
//
// Arguments, results and rows are bools, numbers, strings, []byte, time.Time, time.Duration, Value,
// and pointers, slices, arrays, maps and structs of these. A key is a string, []byte, integer,
// bool, time or a struct of these, and is sorted field by field.
//
// Any other type, such as netip.Addr, big.Int or a decimal, needs methods like MarshalText and
// UnmarshalText, or an adapter: see [values.Register].
//
// In JSON, names are in snake case, times in RFC 3339, and durations like "1m30s". As in
// encoding/json, a type's marshaler and unmarshaler decide its JSON in all APIs, and a json tag sets
// the name and the options string, omitempty and omitzero. Neither changes how a value is stored.
//
// An argument that is a list or a map is nil only if it was omitted. In rows, results and nested
// fields, nil and empty are one value.
//
// An exported field tagged json:"-" needs a second tag. With quorate:"store" it is hidden: tables and
// all code in the process of a node have it, and no client gets it or can set it. With quorate:"-" it is not stored.
//
// An argument can have two tags: doc:"text" describes it, and default:"10" replaces it if the caller
// leaves it out. A default other than zero needs a pointer, which tells 0 from nil. In JSON and in the
// Redis protocol, an argument is required unless it has a default or is a pointer, list or map.
package quorate
