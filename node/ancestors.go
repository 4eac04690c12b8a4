package node

import (
	"slices"
	"time"
)

// ancestor is the stored form of node.Ancestor, which documents the fields.
type ancestor struct {
	Cluster   string    `json:"cluster"`
	Term      uint64    `json:"term"`
	Index     uint64    `json:"index"`
	When      time.Time `json:"when"`
	Forked    time.Time `json:"forked,omitzero"`
	Recovered bool      `json:"recovered,omitempty"`
	Rows      bool      `json:"rows,omitempty"`
}

// lineageMax bounds a lineage. Nodes that were away for more recoveries are not recognized.
const lineageMax = 16

// extend returns the lineage with one more ancestor.
func extend(lineage []ancestor, a ancestor) []ancestor {
	lineage = append(slices.Clone(lineage), a)
	return lineage[max(0, len(lineage)-lineageMax):]
}

// recoveredFrom returns the ancestor with an id if its nodes have to stop, or nil.
func recoveredFrom(lineage []ancestor, cluster string) *ancestor {
	at := slices.IndexFunc(lineage, func(a ancestor) bool { return a.Recovered && a.Cluster == cluster })
	if at < 0 {
		return nil
	}
	return &lineage[at]
}
