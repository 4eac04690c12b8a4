package quorate

import (
	"github.com/quorate/quorate/internal/engine"
	"github.com/quorate/quorate/internal/types/args"
)

// The packages that run services need unexported parts of this one. They cannot be exported, and
// an internal package that this one imports cannot import it to reach them. So this package hands
// functions to internal/engine, and package bridge gives them to the rest of the module.
func init() {
	engine.Quorate = &engine.Hooks[Service, Operation, Call, Reply, Value, Tx, View, Executor]{
		Raw:       func(c *Call) *engine.Raw { return &c.raw },
		NewCall:   func(name string, args [][]byte) Call { return Call{Name: name, raw: engine.Raw{Args: args}} },
		Check:     (*Service).check,
		Lookup:    (*Service).lookup,
		Bind:      func(o *Operation, c *Call) { c.op = o },
		Signature: func(o *Operation) *args.Signature { return &o.signature },
		ArgsError: argsError,
		WithCause: withCause,
		Wraps:     func(err error) *string { return &err.(*Error).wraps },
		Call:      func(tx *Tx, c Call) (Value, error) { return tx.call(inTxn(c)) },
		Function: func(s *Service, fn func(*Tx) error) Call {
			return Call{Name: functionName, op: functionOperation(s, fn)}
		},
		RunView:    runView,
		ExportRows: exportRows,
		Tables:     tableNames,
		TableRows:  tableRows,
		ImportRow: func(tx *Tx, line []byte) error {
			defer func() { tx.err = nil }() // the caller fails the transaction, and names the line
			return runView(&tx.View, func() error { return importRow(tx, line) })
		},
		StateOf:   func(tx *Tx) (engine.State, engine.ApplyContext) { return tx.state, tx.at },
		Apply:     (*Operation).runCommand,
		Read:      (*Operation).runQuery,
		ResetTx:   (*Tx).reset,
		ResetView: (*View).reset,
		OpenTx:    (*Tx).open,
		OpenView:  (*View).open,
		EndView:   (*View).end,
		ScanState: scanState,
		UserCode:  func(o *Operation) engine.UserCode { return o.userCode },
		Alloc:     (*View).guardedAlloc,
		BeginSpan: (*View).beginSpan,
		EndSpan:   (*View).endSpan,
		Isolate:   (*Tx).isolate,

		Shapes:        shapesOf,
		CheckShapes:   (*Service).checkShapes,
		ShapeConflict: shapeConflict,

		Watches:        (*Service).watches,
		WatchedTable:   (*Operation).watchedTable,
		ReadStep:       (*Operation).readStep,
		WatchJSON:      watchJSON,
		WatchDatabases: watchDatabases,
		ShowAs:         func(o *Operation, show any, needs string) { o.watch.show, o.watch.needs = show, needs },

		ReadStateOf:    func(v *View) engine.ReadState { return v.state },
		ViewOf:         func(reader any) *View { return reader.(Reader).view() },
		Context:        func(v *View) *engine.ApplyContext { return &v.at },
		Container:      func(o *Operation) *bool { return &o.container },
		CheckOperation: (*View).checkOperation,
		HasTable:       (*Service).hasTable,
		Indirect:       func(table, owned any) { table.(interface{ setIndirect(any) }).setIndirect(owned) },
		StoredBytes:    (*View).storedBytes,
		MarkDatabase:   func(table any) { table.(interface{ markDatabase() }).markDatabase() },
		HasDatabases:   func(s *Service) bool { return s.hasDatabases },
		ServiceOf:      func(v *View) *Service { return v.service },
		ListedTable:    func(s *Service, name string) any { return s.tables[name] },
		GetEncoded:     getEncoded,
		ReplaceEncoded: replaceEncoded,

		Indexes:       indexNames,
		FillIndex:     fillIndex,
		ReplayIndexed: replayIndexed,

		Schema:      schemaOf,
		ListsTables: (*Service).listsTables,
		MigrateRow:  migrateRow,

		Rehearse:      rehearse,
		RehearsalStep: rehearsalStep,
		DescribeKey:   describeKey,

		WithTypes:    withTypes,
		HiddenFields: hiddenFields,

		Triggers:           triggerCalls,
		Extend:             func(e engine.Extension) any { return &extension{e} },
		Extensions:         extensionValues,
		FunctionWithResult: functionWithResult,
		ReplicableError:    replicableError,

		MarkUpkeep:   markUpkeep,
		IsUpkeep:     (*Service).isUpkeep,
		IsUpkeepName: func(s *Service, name string) bool { return s.isUpkeep(&Call{Name: name}) },

		Replayed:     replayed,
		ResolveCalls: func(s *Service, calls []Call) []Call { return refuseWaitsAmong(resolveCalls(s, calls)) },
		WithOutcome:  withOutcome,
	}
}
