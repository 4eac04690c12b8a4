package rows

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/inner"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/rowtool/bulk"
	"github.com/quorate/quorate/internal/types/index"
)

// answerBytesMax bounds the undo lines and previews in one answer, unless it has one line. A client reads twice as much.
const answerBytesMax = 4 * quorate.SizeLimitMax

// batch is the lines of a Plan or a Commit. It does not change while their transaction runs, which may be several times.
type batch struct {
	*Editor
	request *bulk.Request
	items   []item
}

// outcome is the result of the transaction of a batch. The cluster caches it under the id, so it has no names of rows.
type outcome struct {
	Answer bulk.Answer
	// Action is for the log, if a row was stored.
	Action string
}

// rolledBack ends a transaction whose writes must not take effect, and has its outcome.
type rolledBack struct{ outcome }

// Error implements error.
func (*rolledBack) Error() string { return "the transaction was only a trial" }

// runBatch answers a Plan or a Commit.
func (e *Editor) runBatch(ctx context.Context, id quorate.CallID, request *bulk.Request) (_ *bulk.Answer, err error) {
	b := &batch{e, request, make([]item, len(request.Lines))}
	itemOf := e.changeItem
	if request.Restore {
		itemOf = e.restoredItem
	}
	for i := range b.items {
		it := &b.items[i]
		if *it, err = itemOf(&request.Lines[i]); err != nil { // the node may have another release than the one that has checked the line
			return nil, invalid(fmt.Sprint("line ", request.Lines[i].Number), err)
		}
		if it.record == nil || len(it.parts) == 0 {
			continue
		}
		stored, err := b.storeParts(ctx, it)
		if stored {
			defer func() { _ = e.db.Update(context.WithoutCancel(ctx), it.record.Release) }() // or the next leader frees the parts
		}
		if err != nil {
			return nil, err
		}
	}
	done, err := b.transact(ctx, id)
	if err != nil {
		return nil, err
	}
	if done.Action != "" {
		inner.Of(e.users).LogAction(ctx, done.Action)
	}
	for i := range min(len(done.Answer.Results), len(b.items)) {
		result := &done.Answer.Results[i]
		if b.request.Preview || result.Reason != "" || result.Verdict != bulk.Applied && result.Verdict != bulk.Unchanged {
			result.Name = e.name(b.items[i].at)
		}
		if result.Verdict == bulk.Withheld {
			result.Reason = result.Name + " is left as it is, because the file is atomic"
		}
	}
	return &done.Answer, nil
}

// storeParts stores the parts of a large collection in transactions of their own, if a Commit needs them. It reports whether it has begun.
func (b *batch) storeParts(ctx context.Context, it *item) (stored bool, _ error) {
	var f effect
	err := b.db.View(ctx, func(view *quorate.View) (err error) {
		f, err = b.effectOf(view, it)
		return err
	})
	if err != nil {
		return false, err
	}
	if f.verdict != bulk.Applied {
		it.settled = &f
	}
	if it.settled != nil || b.request.Phase == bulk.Plan {
		return false, nil
	}
	for _, step := range it.record.Steps() {
		if err := b.db.Update(ctx, step); err != nil {
			return true, err
		}
	}
	return true, nil
}

func (b *batch) effectOf(view *quorate.View, it *item) (effect, error) {
	isDescribed := b.request.Preview || b.request.Undoes != ""
	switch {
	case it.settled != nil:
		return *it.settled, nil
	case it.line == nil:
		return b.restoreEffect(view, it, b.request.Overwrite, isDescribed), nil
	}
	return b.changeEffect(view, it, isDescribed)
}

// transact runs the transaction of the batch.
func (b *batch) transact(ctx context.Context, id quorate.CallID) (done outcome, err error) {
	if b.request.Phase == bulk.Plan {
		err := b.db.Update(ctx, func(tx *quorate.Tx) error {
			planned, err := b.run(ctx, tx)
			return cmp.Or[error](err, &rolledBack{planned})
		})
		if trial, ok := errors.AsType[*rolledBack](err); ok {
			return trial.outcome, nil
		}
		return done, b.explainBusy(b.items[0].at, err)
	}
	encoded, err := quorate.UpdateOnce(ctx, b.db, id, func(tx *quorate.Tx) ([]byte, error) {
		committed, err := b.run(ctx, tx)
		return bulk.Encode(&committed), err
	})
	if err != nil {
		return done, b.explainBusy(b.items[0].at, err)
	}
	return done, bulk.Decode(encoded, &done)
}

// batchTx is one run of the transaction of a batch.
type batchTx struct {
	*batch
	tx *quorate.Tx
	// effects and results are those of the items.
	effects []effect
	results []bulk.Result
}

// errWithheld undoes the writes of a savepoint.
var errWithheld = errors.New("the writes are withheld")

func (b *batch) run(ctx context.Context, tx *quorate.Tx) (done outcome, err error) {
	if err := inner.Of(b.users).CheckAdminIn(ctx, tx); err != nil {
		return done, err
	}
	t := &batchTx{b, tx, make([]effect, len(b.items)), make([]bulk.Result, len(b.items))}
	if err := t.findEffects(); err != nil {
		return done, err
	}
	if b.request.Atomic {
		err = t.storeAllOrNone()
	} else if !b.request.Restore || !b.request.Preview { // that preview has each row that differs, whether or not it can be stored now
		err = t.storeEach()
	}
	if err != nil {
		return done, err
	}
	done.Answer = bulk.Answer{Results: t.results, Remote: bridge.Handle(&tx.View).At().Optimistic}
	if b.request.Phase == bulk.Plan {
		return done, nil
	}
	if done.Action = t.action(); done.Action == "" {
		return done, nil
	}
	event := done.Action
	if b.request.Later > 0 {
		event += fmt.Sprintf(", and up to %d more in later transactions", b.request.Later)
	}
	done.Answer.Event, err = inner.Of(b.users).RecordRows(ctx, tx, event, fmt.Sprintf("%.64s", b.request.Run), b.request.Event)
	return done, err
}

// findEffects sets effects and results. Each line has a row of its own, so no effect depends on the write of another line.
func (t *batchTx) findEffects() error {
	size := 0
	for i := range t.items {
		it, f, result := &t.items[i], &t.effects[i], &t.results[i]
		var err error
		if *f, err = t.effectOf(&t.tx.View, it); err != nil { // the row has changed since the check
			f.verdict, f.reason = bulk.Conflict, err.Error()
		}
		result.Verdict, result.Reason = f.verdict, cmp.Or(f.reason, f.unmet)
		if t.request.Phase == bulk.Plan {
			t.describe(it, f, result)
		} else if t.request.Undoes != "" && f.verdict == bulk.Applied && !f.matches(it.guard) {
			result.Verdict = bulk.Stale
		}
		if size += len(result.Data) + len(result.Before) + len(result.After); size > answerBytesMax && len(t.items) > 1 {
			return quorate.Errorf(quorate.CodeTooLarge, "the undo or the preview of %d lines is over the limit of %d bytes", len(t.items), answerBytesMax)
		}
	}
	return nil
}

// describe adds the undo or the preview of an effect to the result of a Plan.
func (t *batchTx) describe(it *item, f *effect, result *bulk.Result) {
	if t.request.Restore && t.request.Preview {
		if f.verdict == bulk.Applied || f.verdict == bulk.Conflict {
			result.Data = t.previewLine(it, f)
		}
		return
	}
	if f.verdict != bulk.Applied {
		return
	}
	if t.request.Undoes != "" {
		line, err := t.undoLine(f)
		if err != nil {
			result.Verdict, result.Reason = bulk.Conflict, fmt.Sprintf("the change of %s %v", t.name(it.at), err)
			return
		}
		result.Data, result.Guard = line, f.guard()
	}
	switch {
	case !t.request.Preview:
	case f.difference.Before != nil:
		result.Data, result.Before, result.After = nil, f.difference.Before, f.difference.After
	default:
		result.Data, result.Before, result.After = nil, t.rowJSON(f.found), t.rowJSON(f.row)
	}
}

// previewLine returns the change that restores a row, unless that is written meanwhile.
func (t *batchTx) previewLine(it *item, f *effect) []byte {
	line := append(t.putLine(f.row, f.found), t.expecting(f.found)...)
	if len(it.parts) > 0 {
		parts, _ := json.Marshal(it.parts) // bytes always have JSON
		line = append(append(line, `,"parts":`...), parts...)
	}
	return append(line, '}')
}

// storeAllOrNone is storeEach for an atomic file.
func (t *batchTx) storeAllOrNone() error {
	isApplied := func(r bulk.Result) bool { return r.Verdict == bulk.Applied }
	// If some line has work to do, no earlier run has applied the file. Another writer has then made a row as its line would, which
	// is what a condition guards against. That is not so in an undo, whose run may have ended between two transactions.
	if slices.ContainsFunc(t.results, isApplied) {
		for i := range t.effects {
			if unmet := t.effects[i].unmet; unmet != "" && t.items[i].line.undoes == "" {
				t.results[i].Verdict, t.results[i].Reason = bulk.Conflict, unmet
			}
		}
	}
	isRefused := func(r bulk.Result) bool { return !isApplied(r) && r.Verdict != bulk.Unchanged }
	err := t.tx.Savepoint(func() error {
		if err := t.storeEach(); err != nil || !slices.ContainsFunc(t.results, isRefused) {
			return err
		}
		return errWithheld
	})
	if !errors.Is(err, errWithheld) {
		return err
	}
	for i := range t.results {
		if isApplied(t.results[i]) {
			t.results[i].Verdict = bulk.Withheld
		}
	}
	return nil
}

// storeEach stores the rows that can be stored.
func (t *batchTx) storeEach() error {
	var taken []int
	for i := range t.items {
		if t.results[i].Verdict != bulk.Applied {
			continue
		}
		if err := t.store(i, nil); err != nil {
			return err
		}
		if t.results[i].Verdict == bulk.Taken {
			taken = append(taken, i)
		}
	}
	return t.exchange(taken)
}

// store stores the row of an item, which may take some keys from other rows, and sets its verdict. An error ends the transaction.
func (t *batchTx) store(i int, released map[string]bool) error {
	it, row, result, h := &t.items[i], t.effects[i].row, &t.results[i], bridge.Handle(&t.tx.View)
	if t.request.Phase == bulk.Plan && len(it.parts) > 0 { // it has stored no parts
		return nil
	}
	var shared []string
	isDuplicate := false
	if len(it.shared) > 0 || len(released) > 0 {
		for _, key := range core.UniqueKeys(h, row) {
			isShared := slices.Contains(it.shared, bulk.DigestOf([]byte(key)))
			if isDuplicate = isDuplicate || isShared; isShared || released[key] {
				shared = append(shared, key)
			}
		}
	}
	switch err := h.Isolate(func() error { return t.write(it, row, shared) }); {
	case err == nil:
		result.Verdict, result.Reason = bulk.Applied, ""
	case endsBatch(err, len(t.items)), len(it.parts) > 0 && quorate.CodeOf(err) == quorate.CodeFailed: // a new leader has discarded them
		return quorate.Errorf(quorate.CodeOf(err), "%s: %w", t.name(row), err)
	case core.IsTaken(t.service(), row, err):
		result.Verdict, result.Reason = bulk.Taken, fmt.Sprintf("%s: %v", t.name(row), err)
		return nil
	default:
		result.Verdict, result.Reason = bulk.Conflict, fmt.Sprintf("%s: %.1000s", t.name(row), err.Error())
		return nil
	}
	if !t.request.Restore {
		return nil
	}
	if err := core.CheckRow(h, row); err != nil {
		result.Verdict, result.Reason = bulk.Invalid, fmt.Sprintf("%s: %v", t.name(row), err)
	} else if isDuplicate {
		result.Verdict, result.Reason = bulk.Duplicate, t.name(row)+": another row has the same key in a unique index"
	}
	return nil
}

// endsBatch reports whether the error of a write is about more than its line: the cluster, the user, or the size of the transaction.
func endsBatch(err error, lines int) bool {
	switch quorate.CodeOf(err) {
	case quorate.CodeUnavailable, quorate.CodeOverloaded, quorate.CodeForbidden, quorate.CodeTooSlow:
		return true
	case quorate.CodeTooLarge:
		return lines > 1
	}
	return index.Awaited(err)
}

func (t *batchTx) write(it *item, row core.Row, shared []string) (err error) {
	record := it.record
	if record == nil && row.Stored != nil { // of a patch
		if record, err = openRecord(t.db.Service(), row, nil); err != nil {
			return err
		}
	}
	if row, err = commit(t.tx, row, record); err != nil {
		return err
	}
	if t.request.Restore {
		return core.RestoreRow(bridge.Handle(&t.tx.View), row, shared)
	}
	return core.StoreRow(bridge.Handle(&t.tx.View), row, shared...)
}

// action names the rows that the transaction has stored, or returns "".
func (t *batchTx) action() string {
	var names []string
	stored := 0
	for i := range t.items {
		if !t.results[i].Verdict.IsStored() {
			continue
		}
		if stored++; stored > namesMax {
			continue
		}
		name := t.name(t.effects[i].row)
		if !t.request.Restore {
			name = t.items[i].line.op + " " + name
		}
		names = append(names, name)
	}
	if stored > namesMax {
		names = append(names, fmt.Sprintf("and %d more", stored-namesMax))
	}
	switch {
	case stored == 0:
		return ""
	case t.request.Restore:
		return "restore " + strings.Join(names, ", ")
	}
	return "apply a file: " + strings.Join(names, ", ")
}
