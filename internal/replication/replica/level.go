package replica

import (
	"context"
	"slices"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/internal/replication/transport"
)

// RaiseLevel raises the level of the cluster, if this node leads and all members are among those that
// support the level. It returns once a majority has stored the entry.
func (r *Replica) RaiseLevel(ctx context.Context, level int, supporters []transport.NodeID) error {
	router := r.router.Load()
	if router == nil {
		return r.forming()
	}
	// No node of an older release may join between the check and the entry.
	defer router.members.unlock()
	if err := router.members.lock(); err != nil {
		return err
	}
	if r.machine.Meta().Level() >= level {
		return nil
	}
	for _, m := range router.group.Members() {
		if !slices.Contains(supporters, m.ID) {
			return quorate.Errorf(quorate.CodeUnavailable, "member %s has just joined", router.members.config.Name(m.ID))
		}
	}
	withdraw := r.machine.ProposeLevel(router.members.term, level)
	defer withdraw()
	err := router.proposer.batch.ProposeTime(ctx)
	switch {
	case r.machine.Meta().Level() >= level:
		return nil
	case err == nil:
		return quorate.Errorf(quorate.CodeUnavailable, "the leader changed before the level was raised")
	}
	return retry.Unknown(retry.Reason(err)) // also an entry with other calls may have taken the level along
}
