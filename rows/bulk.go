package rows

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"strconv"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/rowtool"
	"github.com/quorate/quorate/internal/rowtool/bulk"
	"github.com/quorate/quorate/internal/rowtool/rowjson"
	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/internal/types/codec"
)

// This file answers the requests of package bulk, which describes the phases of a run. It has the check, and batch.go the other two.

// Answer implements bulk.Send.
func (e innerEditor) Answer(ctx context.Context, id string, request *bulk.Request) (answer *bulk.Answer, err error) {
	defer func() {
		if p := recover(); p != nil { // on a goroutine of the run, it would end the process
			err = core.WithCause(quorate.Errorf(quorate.CodePanicked, "a batch of rows has panicked"), fmt.Errorf("%v\n%s", p, debug.Stack()))
		}
	}()
	if err := e.admit(ctx); err != nil {
		return nil, err
	}
	switch {
	case len(request.Lines) == 0:
		return new(bulk.Answer), nil
	case request.Phase == bulk.Plan, request.Phase == bulk.Commit:
		return e.runBatch(ctx, quorate.CallID(id), request)
	case request.Phase != bulk.Check:
		return nil, quorate.Errorf(quorate.CodeInvalid, "phase %d of a batch of rows is not known: use the release of the node", request.Phase)
	case request.Restore:
		answer, err = e.checkRows(ctx, request.Lines)
	default:
		answer, err = e.checkChanges(ctx, request.Lines)
	}
	if node, ok := e.db.(interface{ Cluster() string }); ok && err == nil {
		answer.Cluster = node.Cluster()
	}
	return answer, err
}

// checkedRow is the bulk.Result.Data of a restored row, so that its JSON is read only once.
type checkedRow struct {
	Table       string
	Key, Stored []byte
	Expiry      time.Time
}

// checkRows checks exported lines.
func (e *Editor) checkRows(ctx context.Context, lines []bulk.Line) (*bulk.Answer, error) {
	results := make([]bulk.Result, len(lines))
	indexed := make(map[int]core.Row)
	for i := range lines {
		row, err := e.checkRow(&lines[i], &results[i])
		if err != nil {
			results[i] = bulk.Result{Verdict: bulk.Bad, Reason: err.Error()}
			break // the run ends at its first bad line
		}
		if row.Stored != nil && core.HasUniqueIndex(e.service(), row) {
			indexed[i] = row
		}
	}
	if len(indexed) == 0 {
		return &bulk.Answer{Results: results}, nil
	}
	err := e.db.View(ctx, func(view *quorate.View) error {
		for i, row := range indexed {
			if !hasExpired(view, row) {
				results[i].Wants = digestsOf(core.UniqueKeys(bridge.Handle(view), row))
			}
		}
		return nil
	})
	if err != nil && quorate.CodeOf(err) != quorate.CodeForbidden { // a user who may only write restores no duplicates
		return nil, err
	}
	return &bulk.Answer{Results: results}, nil
}

// checkRow sets the result of an exported line, and returns its row if that is to be restored.
func (e *Editor) checkRow(line *bulk.Line, result *bulk.Result) (core.Row, error) {
	if line.HasParts {
		_, err := e.restoredItem(line)
		return core.Row{}, err
	}
	var gaps args.Gaps
	row, err := rowtool.DecodeComplete(e.service(), line.Data, &gaps)
	switch {
	case errors.Is(err, rowjson.ErrHeader):
		result.Verdict = bulk.Ignored
		return core.Row{}, nil
	case errors.Is(err, core.ErrNoRow):
		result.Verdict = bulk.Skipped
		return core.Row{}, nil
	case err != nil:
		return row, err
	case row.Stored == nil:
		return row, errors.New("the row is missing")
	}
	result.Row, result.Data = bulk.DigestOf(row.Key), bulk.Encode(&checkedRow{row.Table, row.Key, row.Stored, row.Expiry})
	if result.Group, _ = partOf(e.db.Service(), row); result.Group != 0 {
		result.Verdict = bulk.Part
		return core.Row{}, nil
	}
	if isManaged(e.db.Service(), row) {
		*result = bulk.Result{Verdict: bulk.Skipped}
		return core.Row{}, nil
	}
	version, _ := codec.SplitVersion(row.Stored)
	for _, form := range gaps.Forms[min(1, len(gaps.Forms)):] { // the first is that of the line, which has only the row
		result.Forms = append(result.Forms, bulk.Form{Type: row.Table + " " + strconv.Itoa(version) + " " + form.Type.String(), Lacks: form.Lacks})
		if form.Lacks != "" && result.Reason == "" {
			result.Reason = fmt.Sprintf("rows of table %q lack the field %q, as in the export of an older release, so it is zero", row.Table, form.Lacks)
		}
	}
	if result.Group = groupOf(e.db.Service(), row); result.Group == 0 {
		_, err = openRecord(e.db.Service(), row, nil)
	}
	return row, err
}

func digestsOf(keys []string) (digests []bulk.Digest) {
	for _, key := range keys {
		digests = append(digests, bulk.DigestOf([]byte(key)))
	}
	return digests
}

// restoredItem returns the item for a checked row. Its bytes are from a client, so their types are checked again.
func (e *Editor) restoredItem(line *bulk.Line) (item, error) {
	it := item{guard: line.Guard, shared: line.Shared}
	var checked checkedRow
	err := bulk.Decode(line.Data, &checked)
	if err == nil {
		it.at, err = rowtool.CheckStored(e.service(), core.Row{Table: checked.Table, Key: checked.Key, Stored: checked.Stored, Expiry: checked.Expiry})
	}
	if err == nil && isManaged(e.db.Service(), it.at) {
		err = errManaged(it.at)
	}
	for _, data := range line.Parts {
		var part checkedRow
		err = cmp.Or(err, bulk.Decode(data, &part))
		it.parts = append(it.parts, [2][]byte{part.Key, part.Stored})
	}
	if err == nil {
		it.record, err = openRecord(e.db.Service(), it.at, partsByKey(it.parts))
	}
	return it, err
}

func partsByKey(parts [][2][]byte) (byKey map[string][]byte) {
	if len(parts) > 0 {
		byKey = make(map[string][]byte, len(parts))
	}
	for _, part := range parts {
		byKey[string(part[0])] = part[1]
	}
	return byKey
}

// changeItem returns the item for a line in a file of changes.
func (e *Editor) changeItem(line *bulk.Line) (item, error) {
	c, err := parseChange(line.Data)
	if err != nil {
		return item{}, err
	}
	it := item{line: c, parts: c.parts, guard: line.Guard}
	if it.at, err = (storedForm{StoredKey: c.stored.StoredKey}).decode(e.db.Service(), c.key, Change{}, 0); err != nil {
		return it, err
	}
	if isManaged(e.db.Service(), it.at) {
		return it, errManaged(it.at)
	}
	if !it.at.Record || c.op != opPut {
		return it, nil
	}
	row, err := e.decodePut(core.Row{}, c.key, c.change, c.stored)
	if err == nil {
		it.record, err = openRecord(e.db.Service(), row, partsByKey(c.parts))
	}
	return it, err
}

// checkChanges checks the lines of a file of changes against the rows as they are now: only its row tells which type a patch has.
func (e *Editor) checkChanges(ctx context.Context, lines []bulk.Line) (*bulk.Answer, error) {
	results := make([]bulk.Result, len(lines))
	err := e.db.View(ctx, func(view *quorate.View) error {
		for i := range lines {
			it, err := e.changeItem(&lines[i])
			if err == nil {
				_, err = e.changeEffect(view, &it, false)
			}
			if err != nil {
				results[i] = bulk.Result{Verdict: bulk.Bad, Reason: err.Error()}
				break
			}
			results[i] = bulk.Result{Data: lines[i].Data, Row: bulk.DigestOf(it.at.Key), Undoes: it.line.undoes}
		}
		return nil
	})
	return &bulk.Answer{Results: results}, err
}
