package auth

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"math"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/base/inner"
	"github.com/quorate/quorate/internal/base/sorting"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/extension"
	"github.com/quorate/quorate/internal/core"
)

// Event is an entry of the audit trail.
type Event struct {
	// Time is read from the cluster's clock.
	Time time.Time `json:"time"`
	// User and Client, the client's address, are "" for actions of a node's own process.
	User   string `json:"user"`
	Client string `json:"client"`
	Action string `json:"action"`
}

// The state has the newest events as JSON, in two rings. An event's key is the prefix of its ring and its number (u64, big-endian).
const (
	auditPrefix = acl.Prefix + "audit/"
	// rowsPrefix begins the ring of the changes of rows, which come in thousands and must not push out other events. Its keys lie
	// between the first two keys of the other ring, so a release with one ring shows them too, and leaves them alone.
	rowsPrefix = auditPrefix + "\x00\x00\x00\x00\x00\x00\x00\x00"
	// eventsMax bounds the events of a ring. With the longest rules they take 4 MiB.
	eventsMax = 1000
)

// storedEvent is an Event in the state. Run is empty, or names the changes that share the event.
type storedEvent struct {
	Event
	Run string `json:"run,omitempty"`
}

func eventKey(ring string, number uint64) []byte {
	return binary.BigEndian.AppendUint64([]byte(ring), number)
}

// appendEvent adds an action of the user of ctx to a ring, and drops the oldest event there. It returns the number of the event, from 1.
func appendEvent(ctx context.Context, tx *quorate.Tx, ring, action, run string) (number uint64, err error) {
	state, _ := bridge.StateOf(tx)
	number = 1
	for key := range state.ScanBackward(eventKey(ring, 1), eventKey(ring, math.MaxUint64)) {
		number = binary.BigEndian.Uint64(key[len(ring):]) + 1
		break
	}
	origin := acl.OriginOf(ctx)
	text, err := json.Marshal(storedEvent{Event{tx.Now().Add(-tx.ClockAhead()).UTC(), origin.Login.User(), origin.Address, action}, run})
	state.Set(eventKey(ring, number), text)
	if number >= eventsMax {
		state.Delete(eventKey(ring, number-eventsMax))
	}
	return number, err
}

// events returns the audit trail, the oldest event first.
func (u *Users) events(ctx context.Context) (events []Event, err error) {
	events = []Event{}
	err = u.node.View(asProcess(ctx), func(view *quorate.View) error {
		for _, text := range bridge.Handle(view).State().Scan(eventKey(auditPrefix, 0), eventKey(auditPrefix, math.MaxUint64)) {
			events = append(events, Event{})
			if err := json.Unmarshal(text, &events[len(events)-1]); err != nil {
				return fmt.Errorf("read the audit trail: %w", err)
			}
		}
		for _, source := range bridge.Extensions[extension.AuditSource](u.node.Service()) {
			for _, event := range source(view) {
				events = append(events, Event(event))
			}
		}
		return nil
	})
	sorting.Stable(events, func(a, b Event) int { return a.Time.Compare(b.Time) })
	return events, err
}

// checkAdmin returns an error unless ctx is of the process or of an administrator.
func checkAdmin(ctx context.Context, users *acl.List) error {
	login := acl.OriginOf(ctx).Login
	switch user := users.LoggedIn(login); {
	case login == "":
	case users.IsZero():
		return errNoState
	case user == nil:
		return bridge.ErrRevoked
	case !user.IsAdmin():
		return quorate.Errorf(quorate.CodeForbidden, "user %s has no permissions for this: it needs +@admin", user.Name)
	}
	return nil
}

// CheckAdmin returns an error unless the user of ctx has +@admin in the state of this node. It needs no
// majority. Use Administer for actions that need a majority anyway.
func (u *Users) CheckAdmin(ctx context.Context) error { return checkAdmin(ctx, u.list()) }

// CheckReader is CheckAdmin for reading rows, for which +@rows is enough. It reports whether the user has +@admin, and so may see
// hidden fields.
func (u innerUsers) CheckReader(ctx context.Context) (isAdmin bool, err error) {
	users := u.list()
	if err = checkAdmin(ctx, users); quorate.CodeOf(err) != quorate.CodeForbidden {
		return err == nil, err
	}
	if user := users.LoggedIn(acl.OriginOf(ctx).Login); !user.MayReadRows() {
		return false, quorate.Errorf(quorate.CodeForbidden, "user %s has no permissions for this: it needs +@admin or +@rows", user.Name)
	}
	return false, nil
}

// TableRights reports whether the user of ctx may read, and may also change, at least one row of a table with the tools for rows.
// It is for display, and does not replace the checks of a request.
func (u innerUsers) TableRights(ctx context.Context, table string) (mayRead, mayChange bool) {
	isAdmin, err := u.CheckReader(ctx)
	if err != nil {
		return false, false
	}
	user := u.list().LoggedIn(acl.OriginOf(ctx).Login)
	if user == nil { // the node's own process
		return isAdmin, isAdmin
	}
	start, end := []byte(table+"\x00"), []byte(table+"\x01") // the keys of the table in the state
	mayRead = len(user.Readable.Within(start, end)) > 0
	mayWrite := len(user.Writable.Within(start, end)) > 0 && user.May(string(acl.Write), acl.Write)
	return mayRead, mayRead && mayWrite && isAdmin
}

// ViewRows runs fn in a view of the node, if CheckReader allows it. Other views need +@read, but this one does not: +@rows is a
// right of its own. The rules for keys and tables apply all the same.
func (u innerUsers) ViewRows(ctx context.Context, run func(context.Context, func(*quorate.View) error, ...quorate.Option) error, fn func(view *quorate.View, isAdmin bool) error) error {
	login := acl.OriginOf(ctx).Login
	user, viewCtx := u.list().LoggedIn(login), ctx
	lacksRead := user != nil && !user.IsAdmin() && user.MayReadRows() && !user.May(string(acl.Read), acl.Read)
	if lacksRead {
		viewCtx = asProcess(ctx)
	}
	return run(viewCtx, func(view *quorate.View) error {
		isAdmin, err := u.CheckReader(ctx) // in the view, so that the node knows all changes of users
		if err != nil {
			return err
		}
		if !lacksRead {
			return fn(view, isAdmin)
		}
		user := u.list().LoggedIn(login)
		if user == nil { // it would have all rights
			return bridge.ErrRevoked
		}
		bridge.WithRights(view, user, func() { err = fn(view, isAdmin) })
		return err
	})
}

// checkAdminNow is CheckAdmin after all changes that were acknowledged before.
func (u *Users) checkAdminNow(ctx context.Context) error {
	if err := inner.Of(u).Refresh(ctx); err != nil {
		return err
	}
	return u.CheckAdmin(ctx)
}

// Administer is called before an action such as a backup. It returns an error unless the user of ctx has
// +@admin now. It logs the action, and adds it to the audit trail if the client has logged in.
func (u innerUsers) Administer(ctx context.Context, action string) error {
	if err := u.checkAdminNow(ctx); err != nil {
		return err
	}
	if u.node == nil || acl.OriginOf(ctx).Login == acl.Anonymous {
		u.LogAction(ctx, action)
		return nil
	}
	return u.change(ctx, func(core.State, *acl.List) (string, error) { return action, nil })
}

// CheckAdminIn returns an error unless the user of ctx has +@admin in a transaction. Call it before many writes, which it would sort.
func (innerUsers) CheckAdminIn(ctx context.Context, tx *quorate.Tx) error {
	state, _ := bridge.StateOf(tx)
	return checkAdmin(ctx, acl.Load(state))
}

// RecordRows adds an action that changes rows to the audit trail, in its transaction. Call CheckAdminIn before, and LogAction after
// the commit.
//
// The transactions of a run have one event: each passes the name of the run, and the number that the one before has returned.
func (u innerUsers) RecordRows(ctx context.Context, tx *quorate.Tx, action, run string, earlier uint64) (number uint64, err error) {
	state, _ := bridge.StateOf(tx)
	if run != "" && earlier != 0 { // the number is from a client, and must not keep a change out of the trail
		var event storedEvent
		text, _ := state.Get(eventKey(rowsPrefix, earlier))
		if json.Unmarshal(text, &event) == nil && event.Run == run && event.User == acl.OriginOf(ctx).Login.User() {
			return earlier, nil
		}
	}
	return appendEvent(ctx, tx, rowsPrefix, action, run)
}

// LogAction logs an action of the user of ctx.
func (u innerUsers) LogAction(ctx context.Context, action string) {
	origin := acl.OriginOf(ctx)
	u.config.Log.Info("audit", "user", origin.Login.User(), "client", origin.Address, "action", action)
}

// change checks the right, runs fn and records the action that it returns, all in one transaction.
func (u *Users) change(ctx context.Context, fn func(core.State, *acl.List) (action string, err error)) error {
	action := ""
	err := u.node.Update(asProcess(ctx), func(tx *quorate.Tx) (err error) {
		state, _ := bridge.StateOf(tx)
		users := acl.Load(state)
		if err := checkAdmin(ctx, users); err != nil {
			return err
		}
		if action, err = fn(state, users); err != nil {
			return err
		}
		_, err = appendEvent(ctx, tx, auditPrefix, action, "")
		return err
	})
	if err == nil {
		inner.Of(u).LogAction(ctx, action)
	}
	return err
}
