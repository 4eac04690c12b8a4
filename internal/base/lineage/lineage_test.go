package lineage_test

import (
	"testing"

	"github.com/quorate/quorate/internal/base/lineage"
)

func TestHistory_Relations(t *testing.T) {
	var (
		first     = lineage.History{Cluster: "first", Revision: 10}
		empty     = lineage.History{Cluster: "empty", Revision: 99}
		recovered = lineage.History{Cluster: "recovered", Ancestors: []string{"first"}, Recovered: []string{"first"}, Revision: 20}
		rehearsal = lineage.History{Cluster: "rehearsal", Ancestors: []string{"first", "recovered"}, Recovered: []string{"first"}, Revision: 30}
		restored  = lineage.History{Cluster: "restored", Ancestors: []string{"first"}, Revision: 40}
		unnamed   = lineage.History{Cluster: "names no ancestors", Recovered: []string{"first"}}
	)
	for _, tt := range []struct {
		history, other             lineage.History
		continues, ended, recovery bool
	}{
		{first, first, false, false, false},
		{empty, first, false, false, false},
		{first, recovered, false, false, false},
		{recovered, first, true, true, true},
		{unnamed, first, true, true, true},
		{rehearsal, first, true, true, false},
		{rehearsal, recovered, true, false, false},
		{restored, first, true, false, false},
		{restored, recovered, true, false, false},
		{recovered, restored, false, false, false},
	} {
		h, id := tt.history, tt.other.Cluster
		if h.Continues(tt.other) != tt.continues || h.HasEnded(id) != tt.ended || h.IsRecoveryOf(id) != tt.recovery {
			t.Errorf("%s and %s: continues %v, has ended %v, is a recovery %v", h.Cluster, id, h.Continues(tt.other), h.HasEnded(id), h.IsRecoveryOf(id))
		}
	}
}
