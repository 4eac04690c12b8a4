// Package core is the machinery of package quorate: handles, tables, indexes, migrations, rights and TXN.
// It has no type parameters, so it is compiled once, and not again in each user's package. Keys and rows
// reach it in a Slot.
//
// Package quorate defines View, Service and Operation by Handle, Service and Operation, so converting between them costs
// nothing, and users cannot do it. A defined type publishes the exported and embedded fields of its base. These three
// therefore have none. This package reaches the other types of package quorate through Hooks. All other packages convert
// with the functions of package bridge.
//
// # Files
//
// Begin with handle.go, operation.go and table_rows.go, which every call passes.
//
//   - Services and their parts: service.go, operation.go, parts.go, built_in.go, databases.go, limits.go, version.go.
//   - The types that a service declares: shapes.go, type_warnings.go.
//   - A call on its way to a node: call.go, raw.go, once.go, trace.go.
//   - A call that runs: handle.go, context.go, clock.go, state.go, inputs.go, rights.go, guard.go.
//   - A call inside a call: nested.go, savepoint.go, txn.go, lend.go.
//   - Errors and panics: errors.go, failure.go, closed.go.
//   - Tables: table.go, table_rows.go, slot.go, range.go, scan.go, page.go, catalog.go.
//   - Indexes and backfills: index.go, index_*.go, backfill.go, inspection.go.
//   - All that a migration does to rows: migration_*.go. Package schema has the records of its progress, and the leader
//     decides when it advances.
//   - Watches: watch.go, watcher.go, watch_restarts.go.
//   - Stored rows, for the tools in package rowtool: stored_tables.go, stored_rows.go, stored_scan.go, text_row.go.
//   - The types of package quorate: hooks.go. Raw keys and the replay of logs of v0.1.0: stored_v010.go.
//
// # Tests
//
// This package has no test files, because it is tested through the API of package quorate:
//
//	go test . ./internal/test/api
//
// The tests of ./internal/calls/usercode cover late uses of a handle and panics, and those of ./rows cover repairs. Indexes,
// backfills and migrations are also tested on a cluster, in ./node.
package core
