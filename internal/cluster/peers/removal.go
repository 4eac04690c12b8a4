package peers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/internal/cluster/datadir"
	"github.com/quorate/quorate/internal/cluster/fatal"
	"github.com/quorate/quorate/internal/cluster/peerinfo"
	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/replication/transport"
)

// A member that was removed does not learn it from the log: the leader no longer sends it any
// (raft.go: startStopReplication). But every other member says which configuration it knows. An id
// never returns after its removal, so a configuration that is newer than the one that added this
// node, and does not have it, is proof. The node notes that in its data directory and stops, and
// takes no part in the cluster with that directory again.
//
// An observer is also removed for having been away, and then joins anew by itself. So the leader first tells an observer
// that an operator removes, which stops like any other member.

// removal tells other members that they were removed, and stops this node when it was.
type removal struct {
	*exchange
	// unnotified is members that were removed and have to hear of it.
	unnotified chan []transport.NodeID
	claims     removalClaims
	// dismissed is when the leader last said that an operator removes this node; may be nil.
	dismissed atomic.Pointer[time.Time]
}

// observe stops this node if the configuration of another member shows that it was removed.
func (r *removal) observe(own *datadir.Identity, info peerinfo.Info) {
	if !own.RemovedIn(info.Configuration) {
		return
	}
	// A node that starts believes a single member, so that removed nodes never elect each other. If it
	// was wrong, the node joins anew.
	if !r.replica.Status().Started || r.claims.believe(info.Node, info.Configuration, len(info.KnownVoters())) {
		r.stop(cmp.Or(info.LeaderAddr(), info.Peer))
	}
}

// noteRemoved takes the members that a committed configuration no longer has. It must not block.
func (r *removal) noteRemoved(ids []transport.NodeID) {
	select {
	case r.unnotified <- ids:
	default: // they notice by themselves, only later
	}
}

// tellRemoved tells members that they were removed. Otherwise they notice it only once they miss the
// leader, and calls through them wait for it. Each member that is left tells them, since a node that runs
// believes no single one.
func (r *removal) tellRemoved(ctx context.Context) {
	for {
		select {
		case ids := <-r.unnotified:
			var addrs []string
			for _, id := range ids {
				if addr := r.locate(id); addr != "" {
					addrs = append(addrs, addr)
				}
			}
			r.askAll(ctx, addrs)
		case <-ctx.Done():
			return
		}
	}
}

func (r *removal) serveDismiss(_ context.Context, _ transport.Member, _ []byte, reply func([]byte, error)) {
	r.dismissed.Store(new(time.Now()))
	reply(nil, nil)
}

// stop stops the node after its removal. It returns immediately. joinAt is the address of a remaining member, or "".
func (r *removal) stop(joinAt string) {
	err := fatal.ErrRemoved
	switch dismissed := r.dismissed.Load(); {
	case !r.replica.Status().Started && r.config.HasOthers():
		err = fmt.Errorf("%w: it was removed from its cluster while it was stopped", fatal.ErrRestart)
	case r.config.NeverVote && (dismissed == nil || time.Since(*dismissed) > removalInterval):
		err = fmt.Errorf("%w: its cluster has forgotten this observer while it was out of reach", fatal.ErrRestart)
	}
	r.config.Fail(errors.Join(err, r.dir.Update(func(id *datadir.Identity) { markRemoved(id, joinAt) })))
}

// markRemoved notes that this node takes no part in its cluster any more, and where it can join again.
func markRemoved(id *datadir.Identity, joinAt string) {
	id.Removed = true
	id.Seeks = id.Cluster
	id.Keep = ""
	id.JoinAt = cmp.Or(joinAt, id.JoinAt)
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
// because another one names the same, or there is no second voter. Observers may be gone for good.
func (r *removalClaims) believe(by transport.NodeID, c raftgroup.Configuration, voters int) bool {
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
	return agree >= min(2, voters) && c.Has(by)
}
