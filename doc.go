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
// # Where to start
//
//   - Operations: [Command], [Query], [Write], [Read] and [Define]; [Errorf] for their errors.
//   - Data: [NewTable], [NewCounters] and [NewIndex], used with a [Tx] or a [View].
//   - Calls: [Do] and [Ask], with [Once], [Stale] and [Wait]; [DB] for functions as transactions.
//   - Changes: [Table.Watch] follows a table, and [Watch] allows that to clients. A [Trigger] reacts on the leader.
//   - Later releases: [Migrate], [Rename], [Move] and [Drop].
//   - Running it: package cli makes a whole program, package server runs a node with its APIs in your own program, and package
//     quoratetest tests a service.
//
// Everything that is marked as deprecated serves older programs. That includes Tx.Get, Tx.Set and Tx.Delete: use
// the methods of a Table.
//
// # Storing a row
//
// Use [Table.Put] unless the row expires, or is unrelated to the row that it replaces. Each method stores the row whether or
// not its key exists:
//
//	                     expiry     fields that only a newer release knows
//	Put                  removed    kept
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
// In JSON, names are in snake case, times in RFC 3339, and durations like "1m30s". A type with
// MarshalJSON or MarshalText is shown by that method in all APIs; this never changes how it is stored.
//
// A field tagged json:"-" is neither shown nor stored, and a node logs a warning if it is exported.
// Add the tag quorate:"store" to store it, or quorate:"-" to omit it without a warning.
//
// An argument can have two tags: doc:"text" describes it, and default:"10" replaces the zero
// value, even if the caller passed 0 explicitly. In JSON and in the Redis protocol, an argument is
// required unless it has a default or is a pointer, list or map.
package quorate
