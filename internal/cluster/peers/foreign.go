package peers

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/cluster/datadir"
	"github.com/quorate/quorate/internal/cluster/peerinfo"
	"github.com/quorate/quorate/internal/sys/ports"
)

// A rival is another cluster of the same service that has a member at the address of this node. Clients of the rival
// reach this node, so the node must not serve them from a second state. A node with Config.Alone has no other address
// to ask, so the members of the rival come to it: they knock at the address of each absent member (knock.go).
//
//   - A new node with Config.Alone listens before it forms a cluster. If it has a rival, it has lost its
//     disk, and joins the rival. It keeps listening while it is dialed by a node that it cannot ask.
//   - A node that is already the only member of a cluster refuses calls while it has a rival with a leader.
//
// A foreign dial alone proves nothing: the node asks the dialer for its members. A cluster of several members never
// yields, and no member stops or changes its state because of a rival.

const (
	// aloneWaitDefault is the default of Config.AloneWait: knockAfter, which exceeds each interval, and three round trips of
	// 600 ms for a connection with TLS. None of these depends on the election timeout.
	aloneWaitDefault = 3 * time.Second
	// loopbackWaitMax replaces aloneWaitDefault for tests and trials on one machine. Releases up to v0.3.0 use it at
	// all addresses.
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
	presence *presence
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

// claim is what a member of a rival says.
type claim struct {
	by peerinfo.Info
	// member is the member of the rival that has the address of this node.
	member peerinfo.Profile
}

// claimOf asks a node that has dialed this one for its members. It returns nil if that node is no member of a rival.
// After an error, that is unknown.
func (g *ForeignGuard) claimOf(ctx context.Context, dial foreignDial) (*claim, error) {
	infos, errs := g.askAll(ctx, []string{dial.by.Addr})
	if errs[0] != nil {
		return nil, fmt.Errorf("the node at %s, which has dialed this node, does not answer (%w)", dial.by.Addr, peerinfo.Cause(errs[0]))
	}
	return claimIn(infos[0], g.dir.Identity()), nil
}

// claimIn returns the claim of another node to the address of this node, or nil.
func claimIn(info peerinfo.Info, own *datadir.Identity) *claim {
	if info.Cluster == "" || info.Cluster == own.Cluster || info.Service != own.Service || datadir.RecoveredFrom(own.Lineage, info.Cluster) != nil {
		return nil
	}
	at := slices.IndexFunc(info.Profiles, func(p peerinfo.Profile) bool { return p.Peer == own.Peer && info.MayHave(p.Node) })
	if at < 0 {
		return nil
	}
	return &claim{by: info, member: info.Profiles[at]}
}

// isNamed reports whether the member of the rival may have had the same configuration as a node with this name.
func (c *claim) isNamed(name string) bool {
	return name == "" || c.member.Name == "" || name == c.member.Name
}

// awaitClaim returns the first claim that counts, or nil after a time. In that case, unverified is not nil if a dialer
// could not be asked.
func (g *ForeignGuard) awaitClaim(ctx context.Context, wait time.Duration, counts func(*claim) bool) (_ *claim, unverified error) {
	timer := time.NewTimer(wait)
	defer timer.Stop()
	for {
		select {
		case dial := <-g.dials:
			if members := g.replica.Members(); len(members) > 1 && !isAlone(g.dir.Identity().Node, members) {
				continue
			}
			c, err := g.claimOf(ctx, dial)
			if err != nil {
				unverified = err
			} else if c != nil && counts(c) {
				return c, nil
			}
		case <-timer.C:
			return nil, unverified
		case <-ctx.Done():
			return nil, nil
		}
	}
}

// awaitAnyClaim returns the first claim, or nil after a whole wait in which every dialer could be asked.
func (g *ForeignGuard) awaitAnyClaim(ctx context.Context) *claim {
	defer g.presence.awaited.Store(nil)
	for wait := g.config.aloneWait(); ; wait = max(wait, aloneWaitDefault) {
		c, unverified := g.awaitClaim(ctx, wait, func(*claim) bool { return true })
		if unverified == nil {
			return c
		}
		if g.presence.awaited.Swap(&[]string{unverified.Error()}) == nil {
			g.config.Log.Warn("not forming a cluster while another cluster may have a member at this address; "+
				"make its node reachable, or stop it", "error", unverified)
		}
	}
}

// findFormerCluster returns the addresses of the cluster that a new node with Config.Alone has to join; none if it
// may form its own.
func (g *ForeignGuard) findFormerCluster(ctx context.Context) (addrs []string, err error) {
	c := g.awaitAnyClaim(ctx)
	switch {
	case c == nil:
		return nil, ctx.Err()
	case g.config.Restore != nil || c.member.Name != g.config.Name: // a founder with the same command has the same name
		return nil, addressTaken(g.config.Advertise, c.by.Cluster, c.by.Peer)
	}
	g.config.Log.Warn("--alone is ignored: a cluster has a member with the address of this node, so this node joins it; replace --alone with --join",
		"other_cluster", c.by.Cluster, "other_peer", c.by.Peer)
	for _, p := range append(c.by.Profiles, c.by.Profile) {
		if c.by.MayHave(p.Node) { // the address of a removed member may belong to another cluster
			addrs = append(addrs, p.Peer)
		}
	}
	return addrs, nil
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
		c, _ := g.awaitClaim(ctx, wait, func(c *claim) bool { return g.yieldsTo(c, false) })
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err := g.setRival(c); err != nil || c == nil {
			return err
		}
	}
}

// watchRivals keeps the refusal up to date until ctx ends. isNew is true if the node has just entered its cluster.
func (g *ForeignGuard) watchRivals(ctx context.Context, isNew bool) {
	began := time.Now()
	counts := func(c *claim) bool {
		return g.yieldsTo(c, isNew && time.Since(began) < newClusterAge)
	}
	for {
		c, _ := g.awaitClaim(ctx, g.config.rivalMemory(), counts) // only a verified claim stops a node that serves
		if ctx.Err() != nil {
			return
		}
		if err := g.setRival(c); err != nil {
			g.config.Fail(err)
			return
		}
	}
}

// yieldsTo reports whether this node, the only member of its cluster, must refuse calls because of a claim.
func (g *ForeignGuard) yieldsTo(c *claim, isNew bool) bool {
	id := g.dir.Identity()
	if len(g.replica.Members()) == 0 && g.knowsPossibleVoters() {
		return false // it has just joined other members, and has no configuration yet
	}
	isAncestor := slices.ContainsFunc(id.Lineage, func(a datadir.Ancestor) bool { return a.Cluster == c.by.Cluster })
	if !isAncestor && !c.isNamed(g.config.Name) {
		return false // the address has changed hands
	}
	// The remains of a lost cluster must not block the one that was restored or recovered from it.
	beganEmpty := id.Since <= 1
	return c.by.Leader != "" || beganEmpty && (isNew || id.Rival)
}

// setRival makes this node refuse calls because of a claim, or serve again if the claim is nil.
func (g *ForeignGuard) setRival(c *claim) error {
	if c == nil {
		if g.refused.Swap(nil) != nil {
			g.config.Log.Warn("the other cluster with this address is gone or has no leader, so this node serves again")
		}
	} else {
		err := quorate.Errorf(quorate.CodeUnavailable, "cluster %s also has a member at %s (reported by the node at %s), so this node refuses calls: "+
			"stop the nodes of that cluster, or stop this node, move its data directory away and start it with --join", c.by.Cluster, c.member.Peer, c.by.Peer)
		if g.refused.Swap(err) == nil {
			g.config.Log.Error("this node refuses calls while another cluster has its address", "error", err)
		}
	}
	if g.dir.Identity().Rival == (c != nil) {
		return nil
	}
	return g.dir.Update(func(id *datadir.Identity) { id.Rival = c != nil })
}
