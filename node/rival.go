package node

import (
	"context"
	"slices"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/replica"
	"github.com/quorate/quorate/internal/transport"
)

// A rival is another cluster of the same service that has a member at the address of this node. Clients of the rival
// reach this node, so the node must not serve them from a second state. A node with Config.Alone has no other address
// to ask, so the members of the rival come to it: they knock at each member's address that refuses connections.
//
//   - A new node with Config.Alone listens for a moment before it forms a cluster. If it has a rival, it has lost its
//     disk, and joins the rival.
//   - A node that is already the only member of a cluster refuses calls while it has a rival with a leader.
//
// A foreign dial alone proves nothing: the node asks the dialer for its members. A cluster of several members never
// yields, and no member stops or changes its state because of a rival.

const (
	// aloneWaitMax is how long a new node with Config.Alone listens, at the default election timeout: one
	// knockInterval, and four round trips of 40 ms for a connection with TLS.
	aloneWaitMax = 250 * time.Millisecond
	// newClusterAge is how long after its start a new cluster also yields to a rival without a leader. A cluster of
	// two has none after the loss of its founder, and its other member dials only every searchInterval at first.
	newClusterAge = 10 * time.Second
)

// aloneWait returns how long a new node listens for a rival.
func (c Config) aloneWait() time.Duration { return min(c.ElectionTimeout/4, aloneWaitMax) }

// knockInterval returns how often a node dials a member whose address refuses connections.
func (c Config) knockInterval() time.Duration { return c.aloneWait() / 3 }

// rivalMemory returns how long a claim counts. A rival dials at least every searchInterval, and may need an election.
func (c Config) rivalMemory() time.Duration { return 3*searchInterval + 3*c.ElectionTimeout }

// knock dials members until a tick arrives, so that a new node at one of their addresses soon hears of this cluster.
// It returns false if ctx ends.
func (e *exchange) knock(ctx context.Context, absent []transport.Member, tick <-chan time.Time) bool {
	for {
		var next <-chan time.Time
		if len(absent) > 0 {
			next = time.After(e.config.knockInterval())
		}
		select {
		case <-next:
			for _, m := range absent {
				_ = e.port.Send(m, transport.Control, replica.MethodPing, nil, func([]byte, error) {}) // only the handshake matters
			}
		case <-tick:
			return true
		case <-ctx.Done():
			return false
		}
	}
}

// claim is what a member of a rival says.
type claim struct {
	by memberInfo
	// member is the member of the rival that has the address of this node.
	member profile
}

// claimOf asks a node that has dialed this one for its members. It returns nil if that node is no member of a rival.
func (e *exchange) claimOf(ctx context.Context, dial foreignDial) *claim {
	infos, errs := e.with(ctx, []string{dial.by.Addr})
	info, own := infos[0], e.dir.identity()
	if errs[0] != nil || info.Cluster == "" || info.Cluster == own.Cluster || info.Service != own.Service || recoveredFrom(own.Lineage, info.Cluster) != nil {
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

// awaitClaim returns the first claim that counts, or nil after a time.
func (n *Node) awaitClaim(ctx context.Context, wait time.Duration, counts func(*claim) bool) *claim {
	timer := time.NewTimer(wait)
	defer timer.Stop()
	for {
		select {
		case dial := <-n.wrongCluster.dials:
			if len(n.replica.Members()) > 1 {
				continue
			}
			if c := n.exchange.claimOf(ctx, dial); c != nil && counts(c) {
				return c
			}
		case <-timer.C:
			return nil
		case <-ctx.Done():
			return nil
		}
	}
}

// findFormerCluster returns the addresses of the cluster that a new node with Config.Alone has to join; none if it
// may form its own.
func (n *Node) findFormerCluster(ctx context.Context) (addrs []string, err error) {
	c := n.awaitClaim(ctx, n.config.aloneWait(), func(*claim) bool { return true })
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
		c := n.awaitClaim(ctx, wait, func(c *claim) bool { return n.yieldsTo(c, false) })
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
		c := n.awaitClaim(ctx, n.config.rivalMemory(), counts)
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
