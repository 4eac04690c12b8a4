package node

import (
	"time"

	"github.com/quorate/quorate/internal/calls/nodeinfo"
	"github.com/quorate/quorate/internal/cluster/datadir"
)

// Ancestor is a cluster from which a new cluster was restored or recovered. The new cluster has its own id, so
// the nodes of the two clusters never mistake each other for members.
type Ancestor struct {
	Cluster string `json:"cluster"`
	// Term and Index identify the last log entry that the new cluster inherited.
	Term  uint64 `json:"term"`
	Index uint64 `json:"index"`
	// When is the time at which the restored backup was made, or the time of the recovery.
	When time.Time `json:"when"`
	// Forked is the time of the recovery, or of the first start after the restore. It is zero in data of release v0.2.0.
	Forked time.Time `json:"forked,omitzero"`
	// Recovered is true if the cluster had lost its majority and has ended with that entry. Its other nodes stop when
	// they learn of the recovery. A cluster whose backup was restored may still be running.
	Recovered bool `json:"recovered,omitempty"`
	// Rows is true if the new cluster was restored from exported rows. The rows may have been edited, and
	// include no cached replies.
	Rows bool `json:"rows,omitempty"`
}

// Lineage returns the last 16 ancestors of the cluster, ending with its parent.
func (n innerNode) Lineage() []Ancestor { return publicLineage(n.dir.Identity().Lineage) }

func publicLineage(stored []datadir.Ancestor) (lineage []Ancestor) {
	for _, a := range stored {
		lineage = append(lineage, Ancestor(a))
	}
	return lineage
}

// descentFunc has an unexported name, so that a Node can embed it.
type descentFunc = nodeinfo.DescentFunc

// currentDescent returns what package respapi tells clients, so that they follow a restored cluster.
func (n *Node) currentDescent() nodeinfo.Descent {
	id := n.dir.Identity()
	// Indexes and revisions of a history begin at the same number, and a node that has just joined has no state.
	d := nodeinfo.Descent{Revision: max(n.replica.Status().State.Revision, id.Since)}
	for _, a := range id.Lineage {
		d.Ancestors = append(d.Ancestors, a.Cluster)
		if a.Rows {
			d.Rows = append(d.Rows, a.Cluster)
		}
	}
	return d
}
