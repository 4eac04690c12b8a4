package sim_test

import (
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/lease"
)

// leases holds the stored keys with their TTL.
var leases = quorate.NewTable[string, time.Duration]("lease")

// hold stores a key until its TTL has passed in log time.
type hold struct {
	Key string
	TTL time.Duration
}

func (h hold) Apply(tx *quorate.Tx) (lifetime, error) {
	leases.PutWithExpiry(tx, h.Key, h.TTL, tx.Now().Add(h.TTL))
	return held{h.Key}.Read(&tx.View)
}

// held returns whether a key exists, and for how long.
type held struct{ Key string }

func (h held) Read(view *quorate.View) (lifetime, error) {
	seen := lifetime{Now: view.Now()}
	if _, seen.Found = leases.Get(view, h.Key); seen.Found {
		seen.Left = leases.Expiry(view, h.Key).Sub(seen.Now)
	}
	return seen, nil
}

// heldCommand is held as a command.
type heldCommand held

func (h heldCommand) Apply(tx *quorate.Tx) (lifetime, error) { return held(h).Read(&tx.View) }

// lifetime is what a node reports of a lease.
type lifetime struct {
	Found bool
	Left  time.Duration // until it expires; in a query it may have expired already
	Now   time.Time     // log time of the reply
}

// entryDeleted is blocked while an entry of package lease exists.
type entryDeleted struct{ Key string }

func (e entryDeleted) Read(view *quorate.View) (bool, error) {
	if _, exists := lease.Entries.Get(view, e.Key); exists {
		return false, quorate.Blocked(nil)
	}
	return true, nil
}
