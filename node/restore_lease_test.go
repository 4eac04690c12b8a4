package node_test

import (
	"errors"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/lease"
)

func leaseCall[R any](c *cluster, command quorate.Command[R]) R {
	c.t.Helper()
	result, err := quorate.Do(c.t.Context(), c.nodes[0], command)
	if err != nil {
		c.t.Fatalf("%T%+[1]v: %v", command, err)
	}
	return result
}

// A session is granted one lock after a restore, and has lost another in it.
func TestRestore_RenewalReportsALostGrant(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1)
		defer c.close()
		c.service = quorate.Define("locks", lease.Service)
		start := func() {
			c.start(0)
			c.ready()
		}
		start()
		rival, id := leaseCall(c, lease.Open{TTL: lease.TTLMax}), leaseCall(c, lease.Open{TTL: lease.TTLMax})
		valid := []uint64{0, leaseCall(c, lease.Acquire{Name: "released", Session: id}), leaseCall(c, lease.Acquire{Name: "kept", Session: id})}
		leaseCall(c, lease.Release{Name: "released", Session: id})
		var lost []uint64
		for _, claim := range []lease.Acquire{{Name: "lock"}, {Name: "semaphore", Limit: 2}, {Name: "election", Value: "a:1"}} {
			awaited := "before " + claim.Name
			leaseCall(c, lease.Acquire{Name: awaited, Session: rival})
			leaseCall(c, lease.Acquire{Name: awaited, Session: id})
			backup := c.mustBackup(0)
			claim.Session = id
			lost = append(lost, leaseCall(c, claim))
			c.restoreFirst(backup)
			start()
			leaseCall(c, lease.Release{Name: awaited, Session: rival})
			valid = append(valid, leaseCall(c, lease.Acquire{Name: awaited, Session: id}))
			for _, token := range valid {
				leaseCall(c, lease.Renew{Session: id, Token: token})
			}
			for _, token := range lost {
				_, renewal := quorate.Do(t.Context(), c.nodes[0], lease.Renew{Session: id, Token: token})
				_, plain := quorate.Do(t.Context(), c.nodes[0], lease.Reconcile{Session: id, Token: token})
				if !errors.Is(renewal, lease.ErrEnded) || !errors.Is(plain, lease.ErrEnded) {
					t.Errorf("%s: the lost token %d gets %v and %v", claim.Name, token, renewal, plain)
				}
				if named := leaseCall(c, lease.Reconcile{Session: id, Token: token, Held: []uint64{valid[2], token}}); len(named) != 1 || named[0] != token {
					t.Errorf("%s: the lost tokens are %v, want %d", claim.Name, named, token)
				}
			}
		}
	})
}
