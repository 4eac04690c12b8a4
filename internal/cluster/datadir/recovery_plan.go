package datadir

import (
	"slices"

	"github.com/quorate/quorate/internal/replication/transport"
)

// RecoveryPlan is the plan for a recovery.
type RecoveryPlan struct {
	// Attempt is 1, and one more each time that a person leaves out a survivor of the previous plan.
	Attempt uint64 `json:"attempt"`
	// Survivors is the nodes that have to be frozen, sorted.
	Survivors []transport.NodeID `json:"survivors"`
}

// Merge returns what a node does that knows one plan, or nil, and hears of another one. In the end all
// nodes that hear of each other have the same plan, with all of them.
func (p *RecoveryPlan) Merge(other *RecoveryPlan, self transport.NodeID) *RecoveryPlan {
	merged := RecoveryPlan{Attempt: other.Attempt, Survivors: append(slices.Clone(other.Survivors), self)}
	if p != nil && p.Attempt >= other.Attempt {
		merged = RecoveryPlan{Attempt: p.Attempt, Survivors: slices.Clone(p.Survivors)}
		if p.Attempt == other.Attempt {
			merged.Survivors = append(merged.Survivors, other.Survivors...)
		}
	}
	slices.Sort(merged.Survivors)
	merged.Survivors = slices.Compact(merged.Survivors)
	return &merged
}

// Equal reports whether two plans exist and are the same.
func (p *RecoveryPlan) Equal(other *RecoveryPlan) bool {
	return p != nil && other != nil && p.Attempt == other.Attempt && slices.Equal(p.Survivors, other.Survivors)
}
