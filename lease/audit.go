package lease

import (
	"fmt"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/extension"
	"github.com/quorate/quorate/internal/core"
)

// eventKind separates the events, so that many expiries cannot push out a forced release, and neither kind can push out
// the events of package auth.
type eventKind uint8

const (
	eventForced eventKind = iota
	eventExpired
)

// eventsMax bounds the events of each kind. With the longest names, an event has under 3 KiB.
const eventsMax = 1000

// eventKey numbers the events of a kind from 1.
type eventKey struct {
	Kind   eventKind `json:"-" quorate:"store"`
	Number uint64    `json:"-" quorate:"store"`
}

// eventRow is a row of events.
type eventRow struct {
	Event extension.AuditEvent `json:"-" quorate:"store"`
}

// events is this package's part of the audit trail.
var events = bridge.BuiltInTable(quorate.NewTable[eventKey, eventRow]("lease.events"))

var auditSource = bridge.Extend(core.Extension{Name: "lease.events", Value: extension.AuditSource(readEvents)})

func readEvents(view *quorate.View) (all []extension.AuditEvent) {
	for _, row := range events.Range(view) {
		all = append(all, row.Event)
	}
	return all
}

// audit adds an event and drops the oldest one. It needs no right: rules from before this table do not cover it.
func audit(tx *quorate.Tx, kind eventKind, format string, args ...any) {
	event := extension.NewAuditEvent(tx, fmt.Sprintf(format, args...))
	bridge.WithRights(&tx.View, nil, func() {
		key := eventKey{Kind: kind, Number: 1}
		for newest := range events.Backward(tx, quorate.PrefixFields(key, 1)) {
			key.Number = newest.Number + 1
			break
		}
		events.Put(tx, key, eventRow{event})
		if key.Number > eventsMax {
			events.Delete(tx, eventKey{kind, key.Number - eventsMax})
		}
	})
}

// auditExpiry adds an event for each lock that a session holds.
func auditExpiry(tx *quorate.Tx, id ID) {
	for key, c := range claims.Range(tx, quorate.PrefixFields(claimKey{Session: id}, 1)) {
		if c.Token != 0 {
			audit(tx, eventExpired, "expire %s", describeHold(key, c))
		}
	}
}

// describeHold names a granted claim in an event.
func describeHold(key claimKey, c claim) string {
	return fmt.Sprintf("lock %.128q with token %d (session %d, host %.64q, process %d, user %.64q)", key.Name, c.Token, key.Session, c.Host, c.Process, c.Owner.user())
}
