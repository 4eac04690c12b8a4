package extension

import (
	"cmp"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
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
	origin := bridge.Handle(&tx.View).At().Origin
	return AuditEvent{Time: tx.Now().Add(-tx.ClockAhead()).UTC(), User: cmp.Or(origin.Login.User(), tx.Caller()), Client: origin.Address, Action: action}
}
