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

// The state has the newest events as JSON, each under auditPrefix and its number (u64, big-endian).
const (
	auditPrefix = acl.Prefix + "audit/"
	// eventsMax bounds the events. With the longest rules they take 4 MiB.
	eventsMax = 1000
)

func auditKey(number uint64) []byte {
	return binary.BigEndian.AppendUint64([]byte(auditPrefix), number)
}

// appendEvent adds an event and drops the oldest one.
func appendEvent(state core.State, event Event) error {
	var number uint64
	for key := range state.ScanBackward(auditKey(0), auditKey(math.MaxUint64)) {
		number = binary.BigEndian.Uint64(key[len(auditPrefix):]) + 1
		break
	}
	text, err := json.Marshal(event)
	state.Set(auditKey(number), text)
	if number >= eventsMax {
		state.Delete(auditKey(number - eventsMax))
	}
	return err
}

// events returns the audit trail, the oldest event first.
func (u *Users) events(ctx context.Context) (events []Event, err error) {
	events = []Event{}
	err = u.node.View(asProcess(ctx), func(view *quorate.View) error {
		for _, text := range bridge.Handle(view).State().Scan(auditKey(0), auditKey(math.MaxUint64)) {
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

// Record is Administer for an action that is a transaction. It returns an error unless the user of ctx has +@admin in tx,
// and adds the action to the audit trail there. Call LogAction after the commit.
func (u innerUsers) Record(ctx context.Context, tx *quorate.Tx, action string) error {
	state, _ := bridge.StateOf(tx)
	if err := checkAdmin(ctx, acl.Load(state)); err != nil {
		return err
	}
	origin := acl.OriginOf(ctx)
	return appendEvent(state, Event{Time: tx.Now().Add(-tx.ClockAhead()).UTC(), User: origin.Login.User(), Client: origin.Address, Action: action})
}

// LogAction logs an action of the user of ctx.
func (u innerUsers) LogAction(ctx context.Context, action string) {
	origin := acl.OriginOf(ctx)
	u.config.Log.Info("audit", "user", origin.Login.User(), "client", origin.Address, "action", action)
}

// change checks the right, runs fn and records the action that it returns, all in one transaction.
func (u *Users) change(ctx context.Context, fn func(core.State, *acl.List) (action string, err error)) error {
	origin, action := acl.OriginOf(ctx), ""
	err := u.node.Update(asProcess(ctx), func(tx *quorate.Tx) (err error) {
		state, _ := bridge.StateOf(tx)
		users := acl.Load(state)
		if err := checkAdmin(ctx, users); err != nil {
			return err
		}
		if action, err = fn(state, users); err != nil {
			return err
		}
		return appendEvent(state, Event{Time: tx.Now().Add(-tx.ClockAhead()).UTC(), User: origin.Login.User(), Client: origin.Address, Action: action})
	})
	if err == nil {
		inner.Of(u).LogAction(ctx, action)
	}
	return err
}
