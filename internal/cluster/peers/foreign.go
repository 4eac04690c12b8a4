package peers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/cluster/clusterpolicy"
	"github.com/quorate/quorate/internal/cluster/datadir"
	"github.com/quorate/quorate/internal/cluster/peerinfo"
	"github.com/quorate/quorate/internal/sys/ports"
)

// clusterpolicy/rival.go says what a rival is, and what a node does about one. This file listens for its dials.

const (
	// aloneWaitDefault is the default of Config.AloneWait: knockAfter, which exceeds each interval, and three round trips of
	// 600 ms for a connection with TLS. None of these depends on the election timeout.
	aloneWaitDefault = 3 * time.Second
	// loopbackWaitMax replaces aloneWaitDefault for tests and trials on one machine.
	loopbackWaitMax = 250 * time.Millisecond
	// newClusterAge is how long after its start a new cluster also yields to a rival without a leader. A cluster of
	// two has none after the loss of its founder, and its other member dials only every searchInterval at first.
	newClusterAge = 10 * time.Second
)

// aloneWait returns how long a new node listens for a rival.
func (c Config) aloneWait() time.Duration {
	switch {
	case c.AloneWait > 0:
		return c.AloneWait
	case ports.IsLoopback(c.Advertise):
		return c.loopbackWait()
	}
	return aloneWaitDefault
}

// loopbackWait returns the default of AloneWait at a loopback address.
func (c Config) loopbackWait() time.Duration { return min(c.ElectionTimeout/4, loopbackWaitMax) }

// rivalMemory returns how long a claim counts. A rival dials at least every searchInterval, and may need an election.
func (c Config) rivalMemory() time.Duration { return 3*searchInterval + 3*c.ElectionTimeout }

// ForeignGuard keeps this node from forming or serving a cluster while it has a rival.
type ForeignGuard struct {
	*exchange
	// dials receives the dials of members of other clusters.
	dials   <-chan foreignDial
	refused atomic.Pointer[quorate.Error]
}

// Refusal returns why this node refuses calls; nil if it has no rival.
func (g *ForeignGuard) Refusal() error {
	if err := g.refused.Load(); err != nil {
		return err
	}
	return nil
}

// awaitClaim asks each node that dials this one for its members, and returns the first decision that is not Proceed. If there is
// none within a time, unverified is not nil if a dialer could not be asked.
func (g *ForeignGuard) awaitClaim(ctx context.Context, wait time.Duration, decide func(*clusterpolicy.Node, *peerinfo.Info) clusterpolicy.Action) (_ clusterpolicy.Action, unverified error) {
	timer := time.NewTimer(wait)
	defer timer.Stop()
	for {
		select {
		case dial := <-g.dials:
			if !g.node().IsAlone() {
				continue // no answer could change anything
			}
			answer := g.askAll(ctx, []string{dial.by.Addr})[0]
			if answer.Err != nil {
				unverified = fmt.Errorf("the node at %s, which has dialed this node, does not answer (%w)", dial.by.Addr, peerinfo.Cause(answer.Err))
			} else if action := decide(g.node(), &answer.Info); action.Kind != clusterpolicy.Proceed {
				return action, nil
			}
		case <-timer.C:
			return clusterpolicy.Action{}, unverified
		case <-ctx.Done():
			return clusterpolicy.Action{}, nil
		}
	}
}

// findFormerCluster listens before a new node with Config.Alone may form a cluster. It returns after the first claim, or
// after a whole wait in which every dialer could be asked.
func (g *ForeignGuard) findFormerCluster(ctx context.Context) error {
	defer g.presence.await("")
	for wait := g.config.aloneWait(); ; wait = max(wait, aloneWaitDefault) {
		action, unverified := g.awaitClaim(ctx, wait, (*clusterpolicy.Node).BeforeFounding)
		if unverified == nil {
			return cmp.Or(g.noteFormerCluster(action), ctx.Err())
		}
		if g.presence.awaited.Swap(new(unverified.Error())) == nil {
			g.config.Log.Warn("not forming a cluster while another cluster may have a member at this address; "+
				"make its node reachable, or stop it", "error", unverified)
		}
	}
}

// noteFormerCluster carries out a decision of BeforeFounding.
func (g *ForeignGuard) noteFormerCluster(action clusterpolicy.Action) error {
	if action.Kind == clusterpolicy.Search {
		g.config.Log.Warn("--alone is ignored: a cluster has a member with the address of this node, so this node joins it; replace --alone with --join",
			"other_cluster", action.In.Cluster, "other_peer", action.In.Peer)
	}
	return cmp.Or(action.Err, g.save(action))
}

// outlastRival listens before a restored node serves for the first time, and before a node serves again that had a rival
// when it stopped. It returns when there is no rival.
func (g *ForeignGuard) outlastRival(ctx context.Context) error {
	id := g.dir.Identity()
	if restored := id.Starts.Count == 1 && id.Since > 1 && len(id.InitialMembers) <= 1; !restored && !id.Rival {
		return nil
	}
	for {
		wait := g.config.aloneWait()
		if g.dir.Identity().Rival {
			wait = g.config.rivalMemory()
		}
		// A dialer that cannot be asked may be the remains of the lost cluster.
		action, _ := g.awaitClaim(ctx, wait, func(n *clusterpolicy.Node, dialer *peerinfo.Info) clusterpolicy.Action {
			return n.MeetRival(dialer, false)
		})
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err := g.setRefusal(action.Err); err != nil || action.Err == nil {
			return err
		}
	}
}

// watchRivals keeps the refusal up to date until ctx ends. isNew is true if the node has just entered its cluster.
func (g *ForeignGuard) watchRivals(ctx context.Context, isNew bool) {
	began := time.Now()
	decide := func(n *clusterpolicy.Node, dialer *peerinfo.Info) clusterpolicy.Action {
		return n.MeetRival(dialer, isNew && time.Since(began) < newClusterAge)
	}
	for {
		action, _ := g.awaitClaim(ctx, g.config.rivalMemory(), decide) // only a verified claim stops a node that serves
		if ctx.Err() != nil {
			return
		}
		if err := g.setRefusal(action.Err); err != nil {
			g.config.Fail(err)
			return
		}
	}
}

// setRefusal makes this node refuse calls with an error, or serve again if the error is nil.
func (g *ForeignGuard) setRefusal(refusal error) error {
	err, refuses := errors.AsType[*quorate.Error](refusal)
	switch refused := g.refused.Swap(err) != nil; {
	case refused && !refuses:
		g.config.Log.Warn("the other cluster with this address is gone or has no leader, so this node serves again")
	case refuses && !refused:
		g.config.Log.Error("this node refuses calls while another cluster has its address", "error", err)
	}
	if g.dir.Identity().Rival == refuses {
		return nil
	}
	return g.dir.Update(func(id *datadir.Identity) { id.Rival = refuses })
}
