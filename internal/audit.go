package internal

import (
	"time"

	"github.com/quorate/quorate"
)

// AuditEvent has the fields of auth.Event.
type AuditEvent struct {
	Time   time.Time
	User   string
	Client string
	Action string
}

// AuditSource is an extension that returns the events which a package adds to the audit trail.
type AuditSource func(*quorate.View) []AuditEvent

// NewAuditEvent returns the event of an action in a transaction.
func NewAuditEvent(tx *quorate.Tx, action string) AuditEvent {
	at := hooks.Context(&tx.View)
	event := AuditEvent{Time: tx.Now().UTC(), User: tx.Caller(), Client: at.Origin.Address, Action: action}
	if at.Origin.Login != "" {
		event.User = at.Origin.Login.User()
	}
	return event
}
