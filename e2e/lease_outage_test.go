//go:build unix

package e2e

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/lease"
)

// TestLease_Outage stops all nodes for longer than the TTL. Live sessions keep their locks and their places in
// queues, and a session that nobody renews still expires.
func TestLease_Outage(t *testing.T) {
	for _, fault := range nodeFaults() {
		t.Run(fault.name, func(t *testing.T) {
			t.Parallel()
			testOutage(t, fault)
		})
	}
}

func testOutage(t *testing.T, fault nodeFault) {
	const ttl, outage = 10 * time.Second, 12 * time.Second
	c := startCluster(t)
	on := dialLease(t, c.resp[0])

	// The outage finds the live sessions at different times after their last renewals.
	var holds []*lease.Hold
	for i := range 2 * clusterSize {
		session := keepSession(t, dialLease(t, c.resp[i%clusterSize]), ttl)
		hold, err := session.Lock(testkit.Context(t), fmt.Sprint("live", i))
		must(t, err)
		holds = append(holds, hold)
		time.Sleep(ttl / 3 / (2 * clusterSize))
	}
	// The dead session is the youngest. When it expires, so has each session that was not renewed after the outage.
	heir := keepSession(t, on, ttl).ID()
	dead, err := quorate.Do(testkit.Context(t), on, lease.Open{TTL: ttl})
	must(t, err)
	for _, claim := range []lease.Acquire{
		{Name: "dead", Session: dead, Limit: 1}, {Name: "dead", Session: heir, Limit: 1}, {Name: "live0", Session: heir, Limit: 1},
	} {
		_, err := quorate.Do(testkit.Context(t), on, claim)
		must(t, err)
	}

	for _, node := range c.nodes {
		must(t, fault.begin(node))
	}
	time.Sleep(outage)
	for i, hold := range holds {
		if cause := context.Cause(hold.Context()); !errors.Is(cause, lease.ErrLapsed) {
			t.Errorf("the context of hold %d has the cause %v, want ErrLapsed", i, cause)
		}
	}
	for _, node := range c.nodes {
		must(t, fault.end(node))
	}
	ended := time.Now()
	for i := range c.nodes {
		c.waitReady(i)
	}

	inherit := func(name string) {
		t.Helper()
		_, err := quorate.Ask(testkit.Context(t), on, lease.Await{Name: name, Session: heir}, quorate.Wait(testkit.Timeout))
		if err != nil {
			t.Fatalf("wait for the lock %s: %v", name, err)
		}
	}
	inherit("dead")
	t.Logf("the dead session expired %v after the outage", time.Since(ended).Round(time.Millisecond))
	_, err = quorate.Do(testkit.Context(t), on, lease.Renew{Session: dead})
	if !errors.Is(err, lease.ErrEnded) {
		t.Errorf("renew the dead session: %v, want ErrEnded", err)
	}
	for i, hold := range holds {
		roster, err := quorate.Ask(testkit.Context(t), on, lease.Holders{Name: fmt.Sprint("live", i)})
		if err != nil || len(roster.Holders) != 1 || roster.Holders[0].Token != hold.Token() {
			t.Errorf("lock %d has the holders %+v, %v; want token %d", i, roster.Holders, err, hold.Token())
		}
	}
	must(t, holds[0].Release(testkit.Context(t)))
	inherit("live0")
}
