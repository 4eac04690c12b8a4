package raftgroup

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/replication/transport"
)

// A follower that has caught up once stays ready while it lags by a few election timeouts.
func TestContact_SteadyLag_IsToleratedAgainInANewTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const timeout, lag = time.Second, 7 // check-ins
		leader := transport.Member{ID: "leader"}
		var c contact
		commit := uint64(100)
		c.compare(1, commit, commit, timeout)
		unreadyIn := func(term uint64) (checkIns int) {
			for range 20 {
				time.Sleep(timeout / checkInsPerTimeout)
				commit++
				c.compare(term, commit, commit-lag, timeout)
				c.note(leader.ID, true, 0, nil)
				if c.health(leader, timeout) != nil {
					checkIns++
				}
			}
			return checkIns
		}
		for term := uint64(1); term <= 2; term++ {
			if early, later := unreadyIn(term), unreadyIn(term); early == 0 || later > 0 {
				t.Errorf("in term %d, the follower is not ready at %d early check-ins and %d later ones, want some and none", term, early, later)
			}
		}
	})
}

func TestContact_Ping_AllowsForTheTimeToDial(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const timeout = time.Second
		leader := transport.Member{ID: "leader"}
		for roundTrip, want := range map[time.Duration]error{time.Millisecond: errCallsBlocked, 600 * time.Millisecond: nil} {
			var c contact
			c.compare(1, 1, 1, timeout)
			c.note(leader.ID, true, roundTrip, nil)
			c.notePing(false, 3*time.Second, timeout)
			if err := c.health(leader, timeout); err != want {
				t.Errorf("with round trips of %v, the health is %v, want %v", roundTrip, err, want)
			}
		}
	})
}
