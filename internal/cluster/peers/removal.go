package peers

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate/internal/cluster/peerinfo"
	"github.com/quorate/quorate/internal/replication/transport"
)

// Raft does not tell a member that it was removed: the leader just stops sending to it. The member would keep accepting
// calls that wait for a leader. So each remaining member sends the removed node its peerinfo.Info, which has the
// committed configuration. An id never returns after its removal, so a configuration that is newer than the node's
// admission and lacks the node is proof.
//
// One member with a bug must not stop the others. So a running node wants the same configuration from two members,
// unless the cluster has only one voter. This file sends the notices and keeps the recent reports;
// clusterpolicy.Node.Hear judges them. A lost notice costs only time, because a node without a leader asks the members
// by itself.

// removalReports collects the evidence that this node was removed. The zero value is ready for use.
type removalReports struct {
	// mu guards reports.
	mu sync.Mutex
	// reports has the last message of each node whose configuration has shown the removal of this node.
	reports []removalReport
}

type removalReport struct {
	info peerinfo.Info
	at   time.Time
}

// addReport records a message that shows the removal of this node, and returns the messages of the last
// removalInterval. It keeps one message per sender, so that no member counts twice.
func (r *removalReports) addReport(info peerinfo.Info) (recent []peerinfo.Info) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.reports = slices.DeleteFunc(r.reports, func(report removalReport) bool {
		return report.info.Node == info.Node || time.Since(report.at) > removalInterval
	})
	r.reports = append(r.reports, removalReport{info, time.Now()})
	for _, report := range r.reports {
		recent = append(recent, report.info)
	}
	return recent
}

// tellRemoved sends the notices to the members that a committed configuration no longer has. It must not block. The
// question itself is the notice, so the answers are not needed here.
func (e *exchange) tellRemoved(ids []transport.NodeID) {
	for _, id := range ids {
		// The address is read immediately, because former members are forgotten. Each id is removed once, and only known
		// addresses are asked, which bounds the goroutines of a node that replays many removals.
		if addr := e.locate(id); addr != "" {
			e.replica.Calls().RunUntilClosing(func(ctx context.Context) { e.askAll(ctx, []string{addr}) })
		}
	}
}

// serveDismiss notes the leader's word that an operator is about to remove this node, which is an observer (a member
// that never votes). That is no proof of a removal. It only decides what follows the proof: a dismissed observer stays
// stopped, while an observer that was removed for its silence joins again under a new id.
func (e *exchange) serveDismiss(_ context.Context, _ transport.Member, _ []byte, reply func([]byte, error)) {
	e.dismissed.Store(new(time.Now()))
	reply(nil, nil)
}
