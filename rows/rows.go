// Package rows lets operators list, read, correct and restore the rows of a running cluster, without an operation for it.
//
//	editor := rows.New(n, nil)
//	line, err := editor.Get(ctx, rows.Key{Table: "accounts", Key: []byte(`"ann"`)})
//
// Keys and rows are JSON, as in the lines of node.ExportRows. A change is checked against the types of its table, updates
// the indexes, reaches watchers and waiters, and is added to the audit trail in the same transaction. It runs no operation, so
// rules between the rows of a service are left to the administrator.
//
// The user of the context needs +@admin and the rights for the row, and +@write for a change. To read rows without their hidden
// fields, +@rows replaces +@admin. The node's own process has all rights.
//
// Changes take an id, which may be empty: the same change under the same id takes effect once, as with quorate.UpdateOnce.
package rows

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/auth"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/base/inner"
	"github.com/quorate/quorate/internal/base/share"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/extension"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/rowtool"
	"github.com/quorate/quorate/internal/types/codec"
)

// Editor works on the rows of a cluster through one of its nodes. It is safe for concurrent use.
type Editor struct {
	innerPart
	db    quorate.DB
	users *auth.Users
	// turns keeps long lists from taking all processors.
	turns share.Turns
}

// New returns an Editor for any node. If users is not nil, its log receives a line for each action.
func New(db quorate.DB, users *auth.Users) *Editor {
	if users == nil {
		users = auth.New(db, auth.Config{})
	}
	e := &Editor{db: db, users: users, turns: share.NewTurns()}
	e.innerPart = inner.With(innerEditor{e})
	return e
}

// innerEditor has the methods of an Editor that only package httpapi calls, through inner.Of.
type innerEditor struct{ *Editor }

type innerPart = inner.Part[innerEditor]

func (e *Editor) service() *core.Service { return bridge.Service(e.db.Service()) }

// Key names a row.
type Key struct {
	Table string `json:"table"`
	// Key is the JSON of the key, or {"stored_key":"…"} with its stored bytes in base64.
	Key json.RawMessage `json:"key,omitempty"`
}

// Change is the new content of a row.
type Change struct {
	// Row is the JSON of the whole row for Put, and of the parts to change for Patch.
	Row json.RawMessage `json:"row,omitempty"`
	// Version is the version of the table whose type Row has. The default is the version that Get shows or, if Row
	// does not fit that type, the newest version. Patch takes only the version that Get shows.
	Version int `json:"version,omitempty"`
	// Expires is a time in RFC 3339, or "never". By default the row keeps its expiry.
	Expires string `json:"expires,omitempty"`
	// Overwrite lets Put take a Row that omits fields, which become zero, or that is null. It also allows the loss of content
	// that JSON does not show, or that Put cannot return.
	Overwrite bool `json:"overwrite,omitempty"`
	Condition
}

// never is the Change.Expires of a row that does not expire.
const never = "never"

// notShown takes the place of a line that is over previousBytesMax.
const notShown = `{"note":"the row was over 256 KiB, and is not shown"}`

// previousBytesMax bounds the line that a change returns, which the cluster caches under its id.
const previousBytesMax = 256 << 10

// Get returns a row as a line of node.ExportRows, or an error with quorate.CodeNotFound. A row whose migration has not begun,
// or fails, has its old version. A row that JSON cannot express has stored_row too, and a note with the cause.
func (e *Editor) Get(ctx context.Context, key Key) (line json.RawMessage, err error) {
	if err := inner.Of(e.users).Refresh(ctx); err != nil {
		return nil, err
	}
	if _, err := inner.Of(e.users).CheckReader(ctx); err != nil { // before the key reaches an unmarshaler
		return nil, err
	}
	at, err := decode(e.db.Service(), key, Change{}, 0)
	if err != nil {
		return nil, err
	}
	err = inner.Of(e.users).ViewRows(ctx, e.db.View, func(view *quorate.View, isAdmin bool) (err error) {
		found := core.FindRow(bridge.Handle(view), at)
		if !isAdmin { // also without a row, whose absence may tell of a hidden field
			line, err = rowtool.ShowVisible(e.service(), at, found)
		} else if found.Stored != nil {
			line, _ = e.show(found)
		}
		if err == nil && found.Stored == nil {
			return e.notFound(at)
		}
		return err
	})
	if err == nil {
		inner.Of(e.users).LogAction(ctx, "get "+e.name(at))
	}
	return line, err
}

// show is rowtool.ShowRow, and also counts a collection whose elements are in other rows as partial.
func (e *Editor) show(found core.Row) (line []byte, partial bool) {
	line, partial = rowtool.ShowRow(e.service(), found)
	if _, parts := openRecord(e.db.Service(), found, nil); errors.Is(parts, extension.ErrNoParts) {
		return append(line[:len(line)-1], `,"note":"this line lacks the elements of the collection, so it cannot be restored"}`...), true
	}
	return line, partial
}

// showInReply is show for the reply to a change. It does not convert a row whose line the reply would omit: for a few megabytes,
// that takes much of the time that a transaction has.
func (e *Editor) showInReply(found core.Row) []byte {
	const storedPerJSON = 4 // a float is stored in 8 bytes, and takes at least 2 in a list
	if len(found.Stored) > storedPerJSON*previousBytesMax {
		return []byte(notShown)
	}
	line, _ := e.show(found)
	return line
}

// Put creates or replaces a row, and refuses one that omits a field: Patch changes a part of a row. It returns what Get
// would have returned before: nil if there was no row, and only a note if its line is over 256 KiB. After a failed rehearsal,
// each failed row can be replaced in its old version.
func (e *Editor) Put(ctx context.Context, id quorate.CallID, key Key, change Change) (previous json.RawMessage, err error) {
	if err := change.validatePut(); err != nil {
		return nil, err
	}
	return e.change(ctx, stepID(id, key, change), "put", key, func(tx *quorate.Tx, at core.Row) ([]byte, error) {
		found := core.FindRow(bridge.Handle(&tx.View), at)
		if err := e.check(change.Condition, at, found); err != nil {
			return nil, err
		}
		row, err := e.decodePut(found, key, change, storedForm{})
		if err == nil {
			err = e.checkComplete(row, change, found)
		}
		if err == nil {
			row, err = convert(&tx.View, row, change)
		}
		if err != nil {
			return nil, err
		}
		var line []byte
		if found := core.FindRow(bridge.Handle(&tx.View), row); found.Stored != nil {
			if change.IfAbsent { // a migration may have moved the row to another key
				return nil, e.check(change.Condition, at, found)
			}
			var partial bool
			if line, partial = e.show(found); partial && !change.Overwrite {
				return nil, e.errPartial(at)
			}
			if len(line) > previousBytesMax && !change.Overwrite {
				return nil, quorate.Errorf(quorate.CodeInvalid, "%s is too large to be returned: save it with rows get, and use the option overwrite", e.name(at))
			}
			if change.Expires == "" {
				row.Expiry = found.Expiry
			}
		}
		return line, e.store(tx, row)
	})
}

func (c Change) validatePut() error {
	if len(c.Row) == 0 {
		return quorate.Errorf(quorate.CodeInvalid, "the row is missing")
	}
	if string(trimmed(c.Row)) == "null" && !c.Overwrite { // as jq prints for a missing field
		return quorate.Errorf(quorate.CodeInvalid, "the row is null: use the option overwrite to store a zero row")
	}
	return c.validate(true)
}

func (e *Editor) errPartial(at core.Row) error {
	return quorate.Errorf(quorate.CodeInvalid, "%s has content that JSON does not show: keep it with rows patch, or use the option overwrite to discard it", e.name(at))
}

// store stores a converted row. A key of package kv gets a new version.
func (e *Editor) store(tx *quorate.Tx, row core.Row) error {
	record, err := openRecord(e.db.Service(), row, nil)
	if err != nil {
		return err
	}
	if row, err = commit(tx, row, record); err != nil {
		return err
	}
	return core.StoreRow(bridge.Handle(&tx.View), row)
}

// commit returns a row as it must be stored with the parts of its record, which may be nil.
func commit(tx *quorate.Tx, row core.Row, record extension.Record) (_ core.Row, err error) {
	if record != nil {
		row.Stored, err = record.Commit(tx)
	}
	return row, err
}

// decodePut returns the row of a put: in the version of the row that was found at its key, or else in the newest.
func (e *Editor) decodePut(found core.Row, key Key, change Change, stored storedForm) (core.Row, error) {
	shown := 0
	if found.Stored != nil && found.Table == key.Table {
		shown, _ = codec.SplitVersion(found.Stored)
	}
	row, err := stored.decode(e.db.Service(), key, change, shown)
	if err != nil {
		if newest, again := stored.decode(e.db.Service(), key, change, 0); again == nil {
			return newest, nil
		}
	}
	return row, err
}

// checkComplete refuses a put that omits a field. That is no reason to try the newest version: the field may be optional there, and
// its value would be lost.
func (e *Editor) checkComplete(row core.Row, change Change, found core.Row) error {
	if change.Overwrite {
		return nil
	}
	if err := rowtool.CheckComplete(e.service(), row, trimmed(change.Row), found); err != nil {
		return quorate.Errorf(quorate.CodeInvalid, "%s: %w: give all fields, change some with rows patch, or use the option overwrite", e.name(row), err)
	}
	return nil
}

// convert returns a changed row as it must be stored now.
func convert(view *quorate.View, decoded core.Row, change Change) (core.Row, error) {
	row := core.ConvertRow(bridge.Handle(view), decoded)
	switch {
	case row.Stored == nil:
		return row, quorate.Errorf(quorate.CodeInvalid, "a migration of table %q would drop this row", decoded.Table)
	case change.Expires != "" && hasExpired(view, row):
		return row, quorate.Errorf(quorate.CodeInvalid, "the expiry %.40q has passed", change.Expires)
	}
	return row, nil
}

// Delete deletes a row and returns it as Put does, or returns an error with quorate.CodeNotFound.
func (e *Editor) Delete(ctx context.Context, id quorate.CallID, key Key) (previous json.RawMessage, err error) {
	return e.DeleteIf(ctx, id, key, Condition{})
}

// DeleteIf is Delete with a condition.
func (e *Editor) DeleteIf(ctx context.Context, id quorate.CallID, key Key, condition Condition) (previous json.RawMessage, err error) {
	if err := condition.validate(false); err != nil {
		return nil, err
	}
	request := []any{key} // Stored(v0.7.0): the id of a cached reply covers a condition only if there is one
	if !condition.isZero() {
		request = append(request, condition)
	}
	return e.change(ctx, stepID(id, request...), "delete", key, func(tx *quorate.Tx, at core.Row) ([]byte, error) {
		found := core.FindRow(bridge.Handle(&tx.View), at)
		if err := e.check(condition, at, found); err != nil {
			return nil, err
		}
		if found.Stored == nil {
			return nil, e.notFound(at)
		}
		return e.showInReply(found), core.StoreRow(bridge.Handle(&tx.View), at)
	})
}

// change runs a function that writes one row and returns JSON, such as its previous line.
func (e *Editor) change(ctx context.Context, id quorate.CallID, verb string, key Key, write func(*quorate.Tx, core.Row) ([]byte, error)) (json.RawMessage, error) {
	at, err := e.locate(ctx, key)
	if err != nil {
		return nil, err
	}
	if isManaged(e.db.Service(), at) {
		return nil, errManaged(at)
	}
	action := verb + " " + e.name(at)
	previous, err := quorate.UpdateOnce(ctx, e.db, id, func(tx *quorate.Tx) ([]byte, error) {
		if err := inner.Of(e.users).CheckAdminIn(ctx, tx); err != nil {
			return nil, err
		}
		if _, err := inner.Of(e.users).RecordRows(ctx, tx, action, "", 0); err != nil {
			return nil, err
		}
		line, err := write(tx, at)
		if len(line) > previousBytesMax {
			line = []byte(notShown)
		}
		return line, err
	})
	if err == nil {
		inner.Of(e.users).LogAction(ctx, action)
	}
	if len(previous) == 0 {
		return nil, e.explainBusy(at, err)
	}
	return previous, nil
}

// explainBusy rewrites the error of a change that has lost each race with other writers, which happens only on a follower. Its
// code would otherwise say that a condition does not hold, and its advice is for programmers.
func (e *Editor) explainBusy(at core.Row, err error) error {
	failure, ok := errors.AsType[*quorate.Error](err)
	if !ok || !core.ReasonKeptChanging.In(err) {
		return err
	}
	busy := *failure // with its outcome and its cause
	busy.Code = quorate.CodeUnavailable
	busy.Message = e.name(at) + " is written too often to be changed through this node: send the request to the leader"
	return &busy
}

// admit returns an error unless the user of ctx is an administrator now.
func (e *Editor) admit(ctx context.Context) error {
	if err := inner.Of(e.users).Refresh(ctx); err != nil {
		return err
	}
	return e.users.CheckAdmin(ctx)
}

// locate admits the user, and decodes a key.
func (e *Editor) locate(ctx context.Context, key Key) (core.Row, error) {
	if err := e.admit(ctx); err != nil {
		return core.Row{}, err
	}
	return decode(e.db.Service(), key, Change{}, 0)
}

// decode is rowtool.DecodeTyped for a key and a change, which may be zero.
func decode(service *quorate.Service, key Key, change Change, version int) (core.Row, error) {
	return storedForm{}.decode(service, key, change, version)
}

// storedForm is the members of a line that have what JSON cannot express. They may all be missing.
type storedForm struct {
	StoredKey json.RawMessage `json:"stored_key,omitempty"`
	StoredRow json.RawMessage `json:"stored_row,omitempty"`
	RowSum    json.RawMessage `json:"row_sum,omitempty"`
}

func (stored storedForm) decode(service *quorate.Service, key Key, change Change, version int) (core.Row, error) {
	change.Overwrite, change.Condition = false, Condition{} // the other fields are the same in a line
	if change.Expires == never {
		change.Expires = ""
	}
	line, err := json.Marshal(struct {
		Key
		Change
		storedForm
		OwnJSON bool `json:"own_json"`
	}{key, change, stored, true})
	if err != nil {
		return core.Row{}, invalid("the key or row is not JSON", errors.Unwrap(err))
	}
	row, err := rowtool.DecodeTyped(bridge.Service(service), line, version)
	if _, coded := err.(*quorate.Error); err != nil && !coded {
		return row, invalid(fmt.Sprintf("table %.64q", key.Table), err)
	}
	return row, err
}

func invalid(where string, err error) error {
	return quorate.Errorf(quorate.CodeInvalid, "%s: %w", where, err)
}

// name names a row in an error or in the audit trail.
func (e *Editor) name(row core.Row) string {
	name := rowtool.NameRow(e.service(), row)
	if short := fmt.Sprintf("%.256s", name); short != name {
		return fmt.Sprintf("%s… of table %q", short, row.Table)
	}
	return name
}

func (e *Editor) notFound(row core.Row) error {
	return quorate.Errorf(quorate.CodeNotFound, "there is no %s", e.name(row))
}

// isManaged reports whether a row is valid only together with others that the library maintains.
func isManaged(service *quorate.Service, row core.Row) bool {
	return row.Indirect || strings.HasPrefix(row.Table, "lease.") && bridge.Service(service).HasTable(acl.LockTable)
}

func errManaged(row core.Row) error {
	return quorate.Errorf(quorate.CodeInvalid, "table %q is internal, and one changed row would corrupt it: use the operations on keys, or lease.break, lease.close and lease.delete", row.Table)
}

func hasExpired(view *quorate.View, row core.Row) bool {
	return !row.Expiry.IsZero() && !row.Expiry.Add(view.ClockAhead()).After(view.Now())
}

// stepID returns the id of one transaction. It includes the request, because UpdateOnce would answer another request
// under the same id with the first result.
func stepID(id quorate.CallID, request ...any) quorate.CallID {
	if id == "" {
		return ""
	}
	digest := sha256.New()
	_ = json.NewEncoder(digest).Encode(append(request, []byte(id))) // decode refuses a request that is not JSON
	return quorate.CallID(fmt.Sprintf("rows-%x", digest.Sum(nil)[:16]))
}
