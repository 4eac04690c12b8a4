package quorate

import (
	"context"
	"iter"

	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/engine"
	"github.com/quorate/quorate/internal/types/shape"
)

// The packages that run services reach the machinery through these hooks, which package bridge gives to them.
func init() {
	localCalls := func(operations []*core.Operation) (calls []Call) {
		for _, op := range operations {
			calls = append(calls, callOf(op))
		}
		return calls
	}
	hooks := new(engine.Hooks[Service, Operation, Part, Call, Tx, View, Reader, Executor])
	engine.Quorate = hooks

	services := &hooks.Services
	services.Describe = func(s *Service) *engine.ServiceInfo { return s.core().Info() }
	services.Info = func(o *Operation) *engine.OperationInfo { return (*core.Operation)(o).Info() }
	services.Schema = func(s *Service) *shape.Schema { return core.SchemaOf(s.core()) }
	services.HiddenFields = func(s *Service) []string { return core.HiddenFields(s.core()) }
	services.Watches = func(s *Service) (watches []Operation) {
		for _, op := range s.core().Watches() {
			watches = append(watches, Operation(op))
		}
		return watches
	}
	services.Triggers = func(s *Service) []Call { return localCalls(s.core().Triggers()) }
	services.RestoreCalls = func(s *Service) []Call { return localCalls(s.core().RestoreFuncs()) }
	services.HasTable = func(s *Service, name string) bool { return s.core().HasTable(name) }
	services.TableOf = func(p Part) engineTable {
		if op, ok := p.corePart().(core.Operation); ok {
			return tableHooks{Table: op.Watched()}
		}
		return tableHooks{Table: tableOf(p)}
	}
	services.ListedTable = func(s *Service, name string) engineTable { return tableHooks{Table: s.core().ListedTable(name)} }
	services.Extend = func(e engine.Extension) Part { return part{core.Extend(e)} }
	services.Upkeep = func(p Part) Part {
		if op, ok := p.corePart().(core.Operation); ok {
			op.MarkUpkeep()
			return Operation(op)
		}
		p.corePart().(*core.Trigger).Upkeep = true
		return p
	}

	calls := &hooks.Calls
	calls.Raw = func(c *Call) *engine.Raw { return &c.core().Raw }
	calls.NewCall = func(name string, args [][]byte) (c Call) {
		c.Name, c.core().Raw.Args = name, args
		return c
	}
	calls.FunctionWithResult = func(s *Service, fn func(*Tx) (Value, error)) Call {
		return callOf(core.Function(s.core(), "Update", func(h *core.Handle) (Value, error) { return fn(h.Tx().(*Tx)) }))
	}
	calls.Lookup = func(s *Service, c *Call) (*Operation, bool) {
		op := s.core().Lookup(&c.Name, c.core())
		return (*Operation)(op), op != nil
	}
	calls.Bind = func(o *Operation, c *Call) { c.core().Op = (*core.Operation)(o) }
	calls.Check = func(s *Service, c Call) (*Operation, error) {
		op, err := s.core().Check(c.Name, string(c.ID), c.Caller, c.core())
		return (*Operation)(op), err
	}
	calls.CheckSize = core.CheckSize
	calls.LeaveSizeToNode = func(s *Service, c *Call, refusal error) error { return s.core().LeaveSizeToNode(c.core(), refusal) }
	calls.CheckShapes = func(s *Service, c *Call) error { return s.core().CheckShapes(c.Name, c.core()) }
	calls.IsUpkeep = func(s *Service, name string, c *Call) bool {
		if c == nil {
			return s.core().IsUpkeep(name, nil)
		}
		return s.core().IsUpkeep(name, c.core().Op)
	}
	calls.Apply = func(o *Operation, tx *Tx, args [][]byte) (Value, error) {
		return (*core.Operation)(o).RunCommand(tx.core(), args)
	}
	calls.Read = func(o *Operation, v *View, args [][]byte) (Value, error) {
		return (*core.Operation)(o).RunQuery(v.core(), args)
	}
	calls.Call = func(tx *Tx, c Call) (Value, error) { return tx.core().Call(c.core().InTxn(c.Name)) }
	calls.ReadStep = func(o *Operation, v *View, args [][]byte) (engine.Step, acl.Ranges, error) {
		return (*core.Operation)(o).ReadStep(v.core(), args)
	}

	hooks.Errors = engine.ErrorHooks{
		ArgsError: core.ArgsError, ReplicableError: core.ReplicableError, WithCause: core.WithCause,
		Wraps: func(err error) *string { return &err.(*Error).wraps },
	}

	handles := &hooks.Handles
	handles.OpenTx = func(tx *Tx, previous *View, s *Service, state engine.State, at *engine.ApplyContext) {
		tx.core().OpenTx(tx, previous.core(), s.core(), state, at)
	}
	handles.OpenView = func(v, previous *View, s *Service, state engine.ReadState, at *engine.ApplyContext) {
		v.core().OpenView(previous.core(), s.core(), state, at)
	}
	handles.EndView = func(v *View) error { return v.core().End() }
	handles.ViewOf = func(from Reader) *View { return (*View)(from.core()) }
	handles.Inside = func(v *View) (*Service, engine.ReadState, *engine.ApplyContext) {
		return (*Service)(v.core().Service()), v.core().State(), v.core().At()
	}
	handles.RunView = func(v *View, fn func() error) error { return core.RunView(v.core(), fn) }
	handles.BeginSpan = func(v *View) { v.core().BeginSpan() }
	handles.EndSpan = func(v *View) { v.core().EndSpan(recover()) }
	handles.Isolate = func(tx *Tx, fn func() error) error { return tx.core().Isolate(fn) }
	handles.CheckOperation = func(v *View, name string, writes bool) { v.core().CheckOperation(name, writes) }
	handles.ScanState = func(v *View, start, end []byte) iter.Seq2[[]byte, []byte] {
		return core.ScanState(v.core(), start, end)
	}
	handles.Alloc = func(v *View, size int) []byte { return v.core().Alloc(size) }

	rows := &hooks.Rows
	rows.Export = func(v *View, write func([]byte) error) error { return core.ExportRows(v.core(), write) }
	rows.Import = func(tx *Tx, line []byte) error { return core.ImportRow(tx.core(), line) }
	rows.Tables = func(s *Service) []string { return core.RowTables(s.core()) }
	rows.List = func(v *View, table string, from []byte, yield func(key, line []byte) bool) error {
		return core.ListRows(v.core(), table, from, yield)
	}
	rows.StoredBytes = func(v *View, ranges acl.Ranges) int64 { return v.core().StoredBytes(ranges) }
	rows.FillIndex = func(tx *Tx, name string, key, row []byte) string { return core.FillIndex(tx.core(), name, key, row) }
	rows.ReplayIndexed = func(tx *Tx, replay func(func([]byte) bool) error) error { return core.ReplayIndexed(tx.core(), replay) }
	rows.Migrate = func(tx *Tx, table string, key, row []byte) (int, string) {
		return core.MigrateRow(tx.core(), table, key, row)
	}
	rows.Rehearse = func(v *View, key, value []byte, to engine.Rehearsal) error {
		return core.Rehearse(v.core(), key, value, to)
	}
	rows.RehearsalStep = func(s *Service, fn func(*View)) Call {
		return callOf(core.RehearsalStep(s.core(), func(h *core.Handle) { fn((*View)(h)) }))
	}
	rows.DescribeKey = func(s *Service, key []byte) string { return core.DescribeKey(s.core(), key) }

	repair := &hooks.Repair
	repair.Decode = func(s *Service, line []byte, version int) (engine.Row, error) {
		return core.DecodeLine(s.core(), line, version)
	}
	repair.Name = func(s *Service, row engine.Row) string { return core.NameRow(s.core(), row) }
	repair.Find = func(v *View, row engine.Row) engine.Row { return core.FindRow(v.core(), row) }
	repair.Show = func(v *View, row engine.Row) ([]byte, bool, error) { return core.ShowRow(v.core(), row) }
	repair.Convert = func(v *View, row engine.Row) engine.Row { return core.ConvertRow(v.core(), row) }
	repair.Store = func(tx *Tx, row engine.Row) error { return core.StoreRow(tx.core(), row) }

	hooks.Legacy = engine.LegacyHooks[Service, Call]{Calls: resolveCalls, WithOutcome: withOutcome, Replayed: replayed}
}

type engineTable = engine.Table[Tx, Reader, Executor]

// tableHooks implements engine.Table, and the interface that package bridge declares.
type tableHooks struct {
	Table   *core.Table
	showKey func(key any) bool
}

func (h tableHooks) Filtered(show func(key any) bool) engineTable { return tableHooks{h.Table, show} }

func (h tableHooks) ShowAs(watch *Operation, show func(row any) Value, needs string) {
	(*core.Operation)(watch).ShowAs(show, needs)
}

func (h tableHooks) SetDatabase(of engine.Databases, number int) { h.Table.SetDatabase(of, number) }

func (h tableHooks) SetIndirect(owned func(*View, acl.Ranges) []string) {
	h.Table.SetIndirect(func(view *core.Handle, keys acl.Ranges) []string { return owned((*View)(view), keys) })
}

func (h tableHooks) GetEncoded(from Reader, key []byte) ([]byte, bool) {
	return h.Table.GetEncoded(from.core(), key)
}

func (h tableHooks) ReplaceEncoded(tx *Tx, key, row []byte) {
	h.Table.ReplaceEncoded(tx.core(), key, row)
}

func (h tableHooks) WatchEncoded(ctx context.Context, on Executor, after uint64, end []byte) iter.Seq2[engine.Page, error] {
	return h.Table.WatchEncoded(ctx, executorAdapter{on}, after, end)
}

func (h tableHooks) WatchJSON(ctx context.Context, on Executor, watch engine.JSONWatch, yield func(engine.JSONChanges) bool) error {
	watch.ShowKey = h.showKey
	return h.Table.WatchJSON(ctx, executorAdapter{on}, watch, yield)
}

// replayed implements the hook Replayed.
func replayed(s *Service, call Call, index, seed uint64) (Call, error) {
	op := s.core().Lookup(&call.Name, call.core())
	if op == nil {
		return Call{}, s.core().Unknown(call.Name)
	}
	call.core().Op, call.core().Raw.Checked = op.Replayed(index, seed), true
	return call, nil
}

// resolveCalls implements legacy.Calls.
func resolveCalls(s *Service, calls []Call) []Call {
	cloned := false
	for i := range calls {
		if c := &calls[i]; c.Read == 0 && c.Settled == 0 && !c.core().IsUnresolved() {
			continue
		}
		if !cloned {
			calls, cloned = append([]Call(nil), calls...), true
		}
		c := &calls[i]
		s.core().ResolveLegacy(&c.Name, c.core())
		c.StaleMax, c.Read = max(c.StaleMax, c.Read), 0
		c.core().Raw.AckedBelow, c.Settled = max(c.core().Raw.AckedBelow, c.Settled), 0
	}
	return calls
}

// withOutcome implements the hook WithOutcome. It returns a copy, because errors are shared.
func withOutcome(err error) error {
	e, ok := err.(*Error)
	if !ok || e == nil || !e.OutcomeUnknown || e.Outcome == Unknown {
		return err
	}
	filled := *e
	filled.Outcome, filled.original = Unknown, e
	return &filled
}
