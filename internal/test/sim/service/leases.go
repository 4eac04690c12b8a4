package service

import (
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/lease"
)

// leases holds the stored keys with their TTL.
var leases = quorate.NewTable[string, time.Duration]("lease")

// Hold stores a key until its TTL has passed in log time.
type Hold struct {
	Key string
	TTL time.Duration
}

// Apply implements quorate.Command.
func (h Hold) Apply(tx *quorate.Tx) (Lifetime, error) {
	leases.PutWithExpiry(tx, h.Key, h.TTL, tx.Now().Add(h.TTL))
	return Held{h.Key}.Read(&tx.View)
}

// Held returns whether a key exists, and for how long.
type Held struct{ Key string }

// Read implements quorate.Query.
func (h Held) Read(view *quorate.View) (Lifetime, error) {
	seen := Lifetime{Now: view.Now()}
	if _, seen.Found = leases.Get(view, h.Key); seen.Found {
		seen.Left = leases.Expiry(view, h.Key).Sub(seen.Now)
	}
	return seen, nil
}

// HeldCommand is Held as a command.
type HeldCommand Held

// Apply implements quorate.Command.
func (h HeldCommand) Apply(tx *quorate.Tx) (Lifetime, error) { return Held(h).Read(&tx.View) }

// Lifetime is what a node reports of a lease.
type Lifetime struct {
	Found bool
	Left  time.Duration // until it expires; in a query it may have expired already
	Now   time.Time     // log time of the reply
}

// EntryDeleted is blocked while an entry of package lease exists.
type EntryDeleted struct{ Key string }

// Read implements quorate.Query.
func (e EntryDeleted) Read(view *quorate.View) (bool, error) {
	if _, exists := lease.Entries.Get(view, e.Key); exists {
		return false, quorate.Blocked(nil)
	}
	return true, nil
}
