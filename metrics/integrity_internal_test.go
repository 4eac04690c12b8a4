package metrics

import (
	"slices"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/quorate/quorate/node"
)

func TestDamage_TablesAreValidAndUniqueLabels(t *testing.T) {
	status := node.Status{Members: []node.Member{{Name: "n1"}, {Name: "n2"}}, Integrity: node.Integrity{Comparison: &node.Comparison{Differences: []node.Difference{
		{Table: "kv", Members: []string{"n1"}}, {Table: "kv", Members: []string{"n2"}}, {Table: "k\xff"}, {Table: "settled", Members: []string{"removed"}},
	}}}}
	out := make(chan prometheus.Metric, 100)
	scrape(out).damage(status)
	close(out)
	var tables []string
	for metric := range out {
		var written dto.Metric
		if err := metric.Write(&written); err != nil {
			t.Fatal(err)
		}
		if labels := written.GetLabel(); len(labels) > 0 && labels[0].GetName() == "table" {
			tables = append(tables, labels[0].GetValue())
		}
	}
	if !slices.Equal(tables, []string{"k?", "kv"}) {
		t.Errorf("the tables are %q", tables)
	}
}

// The wait begins when a second member runs this release, and not at the last comparison or the start of the leader.
func TestChecks_OlderMembersCauseNoWait(t *testing.T) {
	status := node.Status{ID: "1", Role: node.Leader, Members: []node.Member{{ID: "1", Reached: true}, {ID: "2", Reached: true}}}
	var wait checkWait
	for day, want := range []time.Duration{0, 0, 0, 24 * time.Hour} {
		now := time.Unix(0, 0).AddDate(0, 0, day)
		status.Members[0].Integrity.Verified = now
		if day >= 2 {
			status.Members[1].Integrity.Verified = now
		}
		if got := wait.observe(now, time.Time{}, leadsComparisons(status)); got != want {
			t.Errorf("on day %d the wait is %v, want %v", day, got, want)
		}
	}
}
