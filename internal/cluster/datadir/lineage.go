package datadir

import (
	"slices"
	"time"

	"github.com/quorate/quorate/internal/base/lineage"
)

// Ancestor is the stored form of node.Ancestor, which documents the fields.
type Ancestor struct {
	Cluster   string    `json:"cluster"`
	Term      uint64    `json:"term"`
	Index     uint64    `json:"index"`
	When      time.Time `json:"when"`
	Forked    time.Time `json:"forked,omitzero"`
	Recovered bool      `json:"recovered,omitempty"`
	Rows      bool      `json:"rows,omitempty"`
}

// LineageMax bounds a lineage. Nodes that were away for more recoveries are not recognized.
const LineageMax = 16

// Extend returns the lineage with one more ancestor.
func Extend(ancestors []Ancestor, a Ancestor) []Ancestor {
	ancestors = append(slices.Clone(ancestors), a)
	return ancestors[max(0, len(ancestors)-LineageMax):]
}

// HistoryOf returns what package lineage compares, for a cluster that has reached a revision.
func HistoryOf(cluster string, ancestors []Ancestor, revision uint64) lineage.History {
	h := lineage.History{Cluster: cluster, Revision: revision}
	for _, a := range ancestors {
		h.Ancestors = append(h.Ancestors, a.Cluster)
		if a.Recovered {
			h.Recovered = append(h.Recovered, a.Cluster)
		}
	}
	return h
}

// History returns the history of the node's cluster, as of the node's admission.
func (id *Identity) History() lineage.History { return HistoryOf(id.Cluster, id.Lineage, id.Since) }
