package quorate

import "github.com/quorate/quorate/internal/engine"

// The packages that run services need unexported parts of this one. They cannot be exported, and
// an internal package that this one imports cannot import it to reach them. So this package hands
// functions to internal/engine, and package bridge gives them to the rest of the module.
func init() {
	engine.Quorate = &engine.Hooks[Service, Operation, Part, Call, Tx, View, Reader, Executor]{
		Services: engine.ServiceHooks[Service, Operation, Part, Call, engineTable]{
			Describe:     (*Service).describe,
			Info:         func(o *Operation) *engine.OperationInfo { return &o.info },
			Schema:       schemaOf,
			HiddenFields: hiddenFields,
			Watches:      (*Service).watches,
			Triggers:     triggerCalls,
			RestoreCalls: restoreCalls,
			HasTable:     (*Service).hasTable,
			TableOf:      hooksOf,
			ListedTable:  func(s *Service, name string) engineTable { return tableHooks{table: s.tables[name]} },
			Extend:       func(e engine.Extension) Part { return &extension{e} },
			Upkeep:       markUpkeep,
		},
		Calls: engine.CallHooks[Service, Operation, Call, Tx, View]{
			Raw:                func(c *Call) *engine.Raw { return &c.raw },
			NewCall:            func(name string, args [][]byte) Call { return Call{Name: name, raw: engine.Raw{Args: args}} },
			FunctionWithResult: functionWithResult,
			Lookup:             (*Service).lookup,
			Bind:               func(o *Operation, c *Call) { c.op = o },
			Check:              (*Service).check,
			CheckSize:          checkSize,
			LeaveSizeToNode:    (*Service).leaveSizeToNode,
			CheckShapes:        (*Service).checkShapes,
			IsUpkeep:           (*Service).isUpkeep,
			Apply:              (*Operation).runCommand,
			Read:               (*Operation).runQuery,
			Call:               func(tx *Tx, c Call) (Value, error) { return tx.call(inTxn(c)) },
			ReadStep:           (*Operation).readStep,
		},
		Errors: engine.ErrorHooks{
			ArgsError:       argsError,
			ReplicableError: replicableError,
			WithCause:       withCause,
			Wraps:           func(err error) *string { return &err.(*Error).wraps },
		},
		Handles: engine.HandleHooks[Service, Tx, View, Reader]{
			OpenTx:         (*Tx).open,
			OpenView:       (*View).open,
			EndView:        (*View).end,
			ViewOf:         Reader.view,
			Inside:         func(v *View) (*Service, engine.ReadState, *engine.ApplyContext) { return v.service, v.state, &v.at },
			RunView:        runView,
			BeginSpan:      (*View).beginSpan,
			EndSpan:        (*View).endSpan,
			Isolate:        (*Tx).isolate,
			CheckOperation: (*View).checkOperation,
			ScanState:      scanState,
			Alloc:          (*View).guardedAlloc,
		},
		Rows: engine.RowHooks[Service, Call, Tx, View]{
			Export: exportRows,
			Import: func(tx *Tx, line []byte) error {
				defer func() { tx.err = nil }() // the caller fails the transaction, and names the line
				return runView(&tx.View, func() error { return importRow(tx, line) })
			},
			Tables:        tableNames,
			List:          tableRows,
			StoredBytes:   (*View).storedBytes,
			FillIndex:     fillIndex,
			ReplayIndexed: replayIndexed,
			Migrate:       migrateRow,
			Rehearse:      rehearse,
			RehearsalStep: rehearsalStep,
			DescribeKey:   describeKey,
		},
		Repair: engine.RepairHooks[Service, Tx, View]{
			Decode: decodeLine, Name: nameRow, Find: findRow, Show: showRow, Convert: convertRow, Store: storeRow,
		},
		Legacy: engine.LegacyHooks[Service, Call]{Calls: resolveCalls, WithOutcome: withOutcome, Replayed: replayed},
	}
}
