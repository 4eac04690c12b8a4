package node

import (
	"strings"

	"github.com/quorate/quorate/internal/base/sorting"
	"github.com/quorate/quorate/internal/replication/replica"
)

// BackfillStatus describes a quorate.Backfill that is not complete.
type BackfillStatus struct {
	Name  string `json:"name"`
	Table string `json:"table"`
	// Phase is "waiting" (for a leader whose release has the backfill, or for a Move into its table), "filling", "retrying" (only
	// failed rows remain), "dropping" (under a leader whose release lacks it) or "clearing" (before it begins again).
	Phase string `json:"phase"`
	// Done is the number of rows that it has visited since it last began.
	Done uint64 `json:"done"`
	// Total is the number of rows to visit, and is never below Done. It is 0 until the leader has counted them.
	Total uint64 `json:"total,omitempty"`
	// Failed is the number of rows for which its function has failed. Errors names the first 10, each with its error. Only
	// administrators see it.
	Failed uint64   `json:"failed,omitempty"`
	Errors []string `json:"errors,omitempty"`
}

// backfillErrorsMax bounds BackfillStatus.Errors.
const backfillErrorsMax = 10

func incompleteBackfills(r *replica.Replica) (all []BackfillStatus) {
	for _, b := range r.IncompleteBackfills(backfillErrorsMax) {
		name, _ := b.Backfill()
		all = append(all, BackfillStatus{name, b.VisitedTable(), b.PhaseName(), b.Done, totalOf(b.Done, b.Total), b.Failed, b.Errors})
	}
	sorting.Stable(all, func(a, b BackfillStatus) int { return strings.Compare(a.Name, b.Name) })
	return all
}
