package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/replication/transport"
)

// A member that was removed does not learn it from the log: the leader no longer sends it any
// (raft.go: startStopReplication). But every other member says which configuration it knows. An id
// never returns after its removal, so a configuration that is newer than the one that added this
// node, and does not have it, is proof. The node notes that in its data directory and stops, and
// takes no part in the cluster with that directory again.

// noteRemoved takes the members that a committed configuration no longer has. It must not block.
func (e *exchange) noteRemoved(ids []transport.NodeID) {
	select {
	case e.dismissed <- ids:
	default: // they notice by themselves, only later
	}
}

// tellRemoved tells members that they were removed. Otherwise they notice it only once they miss the
// leader, and calls through them wait for it. Each member that is left tells them, since a node that runs
// believes no single one.
func (e *exchange) tellRemoved(ctx context.Context) {
	for {
		select {
		case ids := <-e.dismissed:
			var addrs []string
			for _, id := range ids {
				if addr := e.locate(id); addr != "" {
					addrs = append(addrs, addr)
				}
			}
			e.with(ctx, addrs)
		case <-ctx.Done():
			return
		}
	}
}

// removed stops the node after its removal. It returns at once.
func (n *Node) removed() {
	err := ErrRemoved
	if !n.replica.Status().Started && n.config.hasOthers() {
		err = fmt.Errorf("%w: it was removed from its cluster while it was stopped", ErrRestart)
	}
	n.fail(errors.Join(err, n.dir.update(func(id *identity) { id.Removed = true })))
}

// removalClaims is which configuration, without this node, each member named last.
type removalClaims struct {
	mu sync.Mutex
	by map[transport.NodeID]removalClaim
}

type removalClaim struct {
	raftgroup.Configuration
	at time.Time
}

// believe reports whether a node that runs can believe a member that names such a configuration,
// because another one names the same or there is none.
func (r *removalClaims) believe(by transport.NodeID, c raftgroup.Configuration) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.by == nil {
		r.by = make(map[transport.NodeID]removalClaim)
	}
	r.by[by] = removalClaim{c, time.Now()}
	agree := 0
	for id, claim := range r.by {
		switch {
		case time.Since(claim.at) > removalInterval:
			delete(r.by, id)
		case c.Has(id) && claim.Index == c.Index && slices.Equal(claim.Members, c.Members):
			agree++
		}
	}
	return agree >= min(2, len(c.Members)) && c.Has(by)
}
