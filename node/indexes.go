package node

import "github.com/quorate/quorate/internal/replication/replica"

// IndexStatus describes a quorate.Index or quorate.Totals that is not ready.
type IndexStatus struct {
	// Kind is "totals", or empty for an index.
	Kind  string `json:"kind,omitempty"`
	Name  string `json:"name"`
	Table string `json:"table"`
	// Phase is "waiting" (for a leader whose release has the index with this node's function), "dropping" (under a leader whose
	// release lacks it), "clearing" (removing stale entries), "filling" or "comparing" (this node checks the entries against its function).
	Phase string `json:"phase"`
	// Done is the number of entries or rows that the phase has processed.
	Done uint64 `json:"done"`
	// Total is the number that the phase has to process, and is never below Done. It is 0 until the leader has counted them.
	Total uint64 `json:"total,omitempty"`
}

func unreadyIndexes(r *replica.Replica) (all []IndexStatus) {
	for _, task := range r.UnreadyIndexes() {
		s := IndexStatus{Name: task.Name, Table: task.Table, Phase: task.Phase.String(), Done: task.Done, Total: totalOf(task.Done, task.Total)}
		if r.IsTotals(task.ID) {
			s.Kind = "totals"
		}
		all = append(all, s)
	}
	return all
}
