package sim_test

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/lease"
)

// attachedRow is the model of a row that belongs to a session, and what a read has found.
type attachedRow struct {
	Key          string
	Session      lease.ID
	Open, Exists bool
	// Release was running when the row was first attached, and Changes lists the changes of later releases.
	Release int64
	Changes []change
}

var attachmentCheck = newCheck(check[attachedRow]{
	name: "attachments", promise: 5, rule: "a row lives exactly as long as the session to which it was last attached",
	holds: func(e attachedRow) bool { return e.Open == e.Exists },
	sound: attachedRow{Open: true, Exists: true}, broken: attachedRow{Exists: true},
})

var _ = register(feature{name: "attached-rows", class: classWorkload, run: func(a *actor) {
	var open []lease.ID
	rows := make(map[string]attachedRow)
	closeOldest := func() error {
		_, err := settle(a, lease.Close{Session: open[0]})
		if err == nil {
			open = open[1:]
		}
		return err
	}
	for holds := true; holds && a.think(500*time.Millisecond); holds = compareAttachments(a, rows, open) {
		switch {
		case len(open) < 3:
			if id, err := settle(a, lease.Open{TTL: time.Hour}); err == nil {
				open = append(open, id)
			}
		case a.random.IntN(5) == 0:
			_ = closeOldest() // after an error, the session is still open
		case a.random.IntN(8) == 0:
			abandonRow(a)
		default:
			attach(a, rows, fmt.Sprint(a.name, "/", a.random.IntN(5)), pick(a.random, open...))
		}
	}
	a.awaitRecovery()
	for len(open) > 0 && a.insist("close a session", closeOldest) {
		compareAttachments(a, rows, open)
	}
	a.insist("see an abandoned row expire", func() error {
		amounts, err := quorate.Ask(a.ctx, a.program().client, readAmounts{"key", []string{abandonedKey}})
		if amounts[abandonedKey] != 0 {
			return errors.New("the row still exists")
		}
		return err
	})
}})

const abandonedKey = "abandoned"

// abandonRow attaches a row to a session that is never renewed, so that its expiry can meet a migration.
func abandonRow(a *actor) {
	if id, err := settle(a, lease.Open{TTL: between(a.random, time.Second, 5*time.Second)}); err == nil {
		_, _ = settle(a, putAmount{abandonedKey, 1, id}) // the session may have expired already
	}
}

// attach stores a row for a session, and updates the model.
func attach(a *actor, rows map[string]attachedRow, key string, session lease.ID) {
	row, known := rows[key]
	if !known {
		row = attachedRow{Key: key, Release: a.releases().base.Load()}
	}
	if a.restored.Load() {
		row.Release = 0 // the backup may be from the middle of any rollout
	}
	if _, err := settle(a, putAmount{key, 1, session}); err == nil {
		a.activate()
		row.Session = session
		rows[key] = row
	}
}

// compareAttachments reports whether the rows match the model, or cannot be read.
func compareAttachments(a *actor, rows map[string]attachedRow, open []lease.ID) bool {
	amounts, err := quorate.Ask(a.ctx, a.program().client, readAmounts{"key", slices.Sorted(maps.Keys(rows))})
	for key, row := range rows {
		row.Open, row.Exists, row.Changes = slices.Contains(open, row.Session), amounts[key] != 0, a.releases().changesSince(row.Release)
		if err == nil && !attachmentCheck.on(a.simulation, row) {
			return false
		}
	}
	return true
}
