package node

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate"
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

// claim is what a member of a rival says.
type claim struct {
	by memberInfo
	// member is the member of the rival that has the address of this node.
	member profile
}

// claimOf asks a node that has dialed this one for its members. It returns nil if that node is no member of a rival.
// After an error, that is unknown.
func (e *exchange) claimOf(ctx context.Context, dial foreignDial) (*claim, error) {
	infos, errs := e.with(ctx, []string{dial.by.Addr})
	if errs[0] != nil {
		return nil, fmt.Errorf("the node at %s, which has dialed this node, does not answer (%w)", dial.by.Addr, cause(errs[0]))
	}
	return claimIn(infos[0], e.dir.identity()), nil
}

// claimIn returns the claim of another node to the address of this node, or nil.
func claimIn(info memberInfo, own *identity) *claim {
	if info.Cluster == "" || info.Cluster == own.Cluster || info.Service != own.Service || recoveredFrom(own.Lineage, info.Cluster) != nil {
		return nil
	}
	at := slices.IndexFunc(info.Profiles, func(p profile) bool { return p.Peer == own.Peer && info.mayHave(p.Node) })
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
func (n *Node) awaitClaim(ctx context.Context, wait time.Duration, counts func(*claim) bool) (_ *claim, unverified error) {
	timer := time.NewTimer(wait)
	defer timer.Stop()
	for {
		select {
		case dial := <-n.wrongCluster.dials:
			if len(n.replica.Members()) > 1 {
				continue
			}
			c, err := n.exchange.claimOf(ctx, dial)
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
func (n *Node) awaitAnyClaim(ctx context.Context) *claim {
	defer n.presence.awaited.Store(nil)
	for wait := n.config.aloneWait(); ; wait = max(wait, aloneWaitDefault) {
		c, unverified := n.awaitClaim(ctx, wait, func(*claim) bool { return true })
		if unverified == nil {
			return c
		}
		if n.presence.awaited.Swap(&[]string{unverified.Error()}) == nil {
			n.config.Log.Warn("not forming a cluster while another cluster may have a member at this address; "+
				"make its node reachable, or stop it", "error", unverified)
		}
	}
}

// findFormerCluster returns the addresses of the cluster that a new node with Config.Alone has to join; none if it
// may form its own.
func (n *Node) findFormerCluster(ctx context.Context) (addrs []string, err error) {
	c := n.awaitAnyClaim(ctx)
	switch {
	case c == nil:
		return nil, ctx.Err()
	case n.config.Restore != nil || c.member.Name != n.config.Name: // a founder with the same command has the same name
		return nil, addressTaken(n.config.Advertise, c.by.Cluster, c.by.Peer)
	}
	n.config.Log.Warn("--alone is ignored: a cluster has a member with the address of this node, so this node joins it; replace --alone with --join",
		"other_cluster", c.by.Cluster, "other_peer", c.by.Peer)
	for _, p := range append(c.by.Profiles, c.by.profile) {
		if c.by.mayHave(p.Node) { // the address of a removed member may belong to another cluster
			addrs = append(addrs, p.Peer)
		}
	}
	return addrs, nil
}

// outlastRival listens before a restored node serves for the first time, and before a node serves again that had a rival
// when it stopped. It returns when there is no rival.
func (n *Node) outlastRival(ctx context.Context) error {
	id := n.dir.identity()
	if restored := id.Starts.Count == 1 && id.Since > 1 && len(id.InitialMembers) <= 1; !restored && !id.Rival {
		return nil
	}
	for {
		wait := n.config.aloneWait()
		if n.dir.identity().Rival {
			wait = n.config.rivalMemory()
		}
		// A dialer that cannot be asked may be the remains of the lost cluster.
		c, _ := n.awaitClaim(ctx, wait, func(c *claim) bool { return n.yieldsTo(c, false) })
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err := n.setRival(c); err != nil || c == nil {
			return err
		}
	}
}

// watchRivals keeps exchange.rival up to date until ctx ends. isNew is true if the node has just entered its cluster.
func (n *Node) watchRivals(ctx context.Context, isNew bool) {
	began := time.Now()
	counts := func(c *claim) bool {
		return n.yieldsTo(c, isNew && time.Since(began) < newClusterAge)
	}
	for {
		c, _ := n.awaitClaim(ctx, n.config.rivalMemory(), counts) // only a verified claim stops a node that serves
		if ctx.Err() != nil {
			return
		}
		if err := n.setRival(c); err != nil {
			n.fail(err)
			return
		}
	}
}

// yieldsTo reports whether this node, the only member of its cluster, must refuse calls because of a claim.
func (n *Node) yieldsTo(c *claim, isNew bool) bool {
	id := n.dir.identity()
	if len(n.replica.Members()) == 0 && len(n.exchange.records.profiles()) > 0 {
		return false // it has just joined other members, and has no configuration yet
	}
	isAncestor := slices.ContainsFunc(id.Lineage, func(a Ancestor) bool { return a.Cluster == c.by.Cluster })
	if !isAncestor && !c.isNamed(n.config.Name) {
		return false // the address has changed hands
	}
	// The remains of a lost cluster must not block the one that was restored or recovered from it.
	beganEmpty := id.Since <= 1
	return c.by.Leader != "" || beganEmpty && (isNew || id.Rival)
}

// setRival makes this node refuse calls because of a claim, or serve again if the claim is nil.
func (n *Node) setRival(c *claim) error {
	if c == nil {
		if n.exchange.rival.Swap(nil) != nil {
			n.config.Log.Warn("the other cluster with this address is gone or has no leader, so this node serves again")
		}
	} else {
		err := quorate.Errorf(quorate.CodeUnavailable, "cluster %s also has a member at %s (reported by the node at %s), so this node refuses calls: "+
			"stop the nodes of that cluster, or stop this node, move its data directory away and start it with --join", c.by.Cluster, c.member.Peer, c.by.Peer)
		if n.exchange.rival.Swap(err) == nil {
			n.config.Log.Error("this node refuses calls while another cluster has its address", "error", err)
		}
	}
	if n.dir.identity().Rival == (c != nil) {
		return nil
	}
	return n.dir.update(func(id *identity) { id.Rival = c != nil })
}
