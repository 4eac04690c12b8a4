package main

import (
	"math/rand/v2"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/lease"
)

// An etcd lease is a session of package lease, whose clock stands still during an outage. Its keys are not attached to the
// session, because their deletion must be recorded in history.
var (
	leases         = quorate.NewTable[int64, lease.ID]("leases")
	leaseOfSession = quorate.NewIndex(leases, "leases.session", func(_ int64, session lease.ID) (lease.ID, bool) { return session, true })
	keysOfLease    = quorate.NewIndex(heads, "heads.lease", func(_ []byte, v version) (int64, bool) { return v.Lease, v.Lease != 0 })
	endedLeases    = quorate.NewTable[int64, bool]("leases.ended") // that still have keys
)

const (
	// ttlMin and ttlMax are etcd's limits, in seconds.
	ttlMin, ttlMax = 2, 9e9
	// leaseKeysPerStep is how many keys of an ended lease one transaction deletes. Each deletion writes its key three
	// times, so the longest keys take 12 MiB.
	leaseKeysPerStep = 1000
)

// Granted is the result of Grant.
type Granted struct{ ID, TTL, Revision int64 }

// Grant creates a lease. It chooses the id if that is 0.
type Grant struct{ Lease, TTL int64 }

// Apply implements quorate.Command.
func (g Grant) Apply(tx *quorate.Tx) (Granted, error) {
	if g.TTL > ttlMax {
		return Granted{}, refuse(rpctypes.ErrGRPCLeaseTTLTooLarge)
	}
	for g.Lease == 0 {
		g.Lease = rand.Int64() // only the leader runs a command, so it need not be deterministic
	}
	_, exists := leases.Get(tx, g.Lease)
	if _, hasKeys := endedLeases.Get(tx, g.Lease); exists || hasKeys {
		return Granted{}, refuse(rpctypes.ErrGRPCLeaseExist)
	}
	ttl := max(g.TTL, ttlMin)
	session, err := lease.Open{TTL: time.Duration(ttl) * time.Second}.Apply(tx) // DoIn would enforce lease.TTLMax
	leases.Put(tx, g.Lease, session)
	return Granted{g.Lease, ttl, writing(tx).base}, err
}

// Revoke ends a lease.
type Revoke struct{ Lease int64 }

// Apply implements quorate.Command.
func (r Revoke) Apply(tx *quorate.Tx) (bool, error) {
	session, ok := leases.Get(tx, r.Lease)
	if !ok {
		return false, refuse(rpctypes.ErrGRPCLeaseNotFound)
	}
	return quorate.DoIn(tx, lease.Close{Session: session})
}

// Revoked returns the revision once the keys of an ended lease are gone.
type Revoked struct{ Lease int64 }

// Read implements quorate.Query.
func (r Revoked) Read(view *quorate.View) (int64, error) {
	if _, hasKeys := endedLeases.Get(view, r.Lease); hasKeys {
		return 0, quorate.Blocked(refuse(rpctypes.ErrGRPCTimeout))
	}
	return reading(view).base, nil
}

// endLease runs in the transaction that closes or expires a session.
func endLease(tx *quorate.Tx, ending lease.Ending) error {
	for id := range leaseOfSession.Range(tx, quorate.Equal(ending.Session)) {
		leases.Delete(tx, id)
		if !deleteSomeKeys(tx, id) {
			endedLeases.Put(tx, id, true)
		}
	}
	return nil
}

// deleteLeftKeys is the trigger that continues where endLease has stopped. Other leases end meanwhile.
func deleteLeftKeys(tx *quorate.Tx) error {
	for id := range endedLeases.Keys(tx) {
		if deleteSomeKeys(tx, id) {
			endedLeases.Delete(tx, id)
		}
		break
	}
	return nil
}

// deleteSomeKeys deletes keys of a lease in one revision, and reports whether those were all.
func deleteSomeKeys(tx *quorate.Tx, id int64) (done bool) {
	s := writing(tx)
	for key, old := range keysOfLease.Range(tx, quorate.Equal(id)) {
		if s.changes == leaseKeysPerStep {
			return false
		}
		s.record(key, nil, old, version{})
	}
	return true
}
