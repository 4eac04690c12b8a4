// Package lineage says whether one cluster continues another. Nodes and the Go client share this definition.
//
// A restore or a recovery gives a cluster a new id, and records the old id as an ancestor. A recovery ends its ancestor:
// the old nodes stop when they hear of it. A restore ends nothing, and may be a rehearsal beside a cluster that runs. So a
// caller follows a recovery immediately, and needs further evidence before it follows a restore.
package lineage

import "slices"

// History is what a node says about the origin of its cluster.
type History struct {
	Cluster string
	// Ancestors ends with the parent.
	Ancestors []string
	// Recovered is the ancestors that a recovery has ended.
	Recovered []string
	// Revision is one that the cluster has reached. It is below all revisions of a history that began later.
	Revision uint64
}

// Continues reports whether the cluster descends from another one, or is a later branch from a common ancestor. The
// latter happens when an operator has restored the wrong moment, and restores again.
func (h History) Continues(other History) bool {
	switch {
	case h.Cluster == other.Cluster, slices.Contains(other.Ancestors, h.Cluster):
		return false
	case h.HasEnded(other.Cluster), slices.Contains(h.Ancestors, other.Cluster):
		return true
	}
	related := slices.ContainsFunc(h.Ancestors, func(id string) bool { return slices.Contains(other.Ancestors, id) })
	return related && h.Revision > other.Revision
}

// HasEnded reports whether the history has a recovery of a cluster, whose nodes must therefore stop.
func (h History) HasEnded(cluster string) bool { return slices.Contains(h.Recovered, cluster) }

// IsRecoveryOf reports whether only recoveries lead from a cluster to this one, which therefore is no rehearsal.
func (h History) IsRecoveryOf(cluster string) bool {
	later := h.Ancestors[slices.Index(h.Ancestors, cluster)+1:]
	return h.HasEnded(cluster) && !slices.ContainsFunc(later, func(id string) bool { return !h.HasEnded(id) })
}
