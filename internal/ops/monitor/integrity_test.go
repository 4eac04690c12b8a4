package monitor_test

import (
	"slices"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/ops/monitor"
	"github.com/quorate/quorate/node"
)

func TestMonitor_IntegrityEvents(t *testing.T) {
	at := func(second int64) time.Time { return time.Unix(1000+second, 0) }
	differed := &node.Comparison{Began: at(0), Index: 5, Differences: []node.Difference{{Table: "kv", Members: []string{"n3"}}}}
	damage := node.Damage{Kind: "contents", Cause: "it differs", Found: at(1)}
	earlier := []node.Repair{{Method: "refilled", At: at(-60)}}
	repaired := node.Integrity{Repairs: append(earlier, node.Repair{Damage: damage, Method: "refilled", At: at(4)})}
	var m monitor.Monitor
	seen := 1
	for i, step := range []struct {
		comparison *node.Comparison
		n3         node.Integrity
		health     string
		events     []string
	}{
		{nil, node.Integrity{Repairs: earlier}, "ok", nil},
		{differed, node.Integrity{Damage: &damage, Repairs: earlier}, "degraded",
			[]string{"n3 has found damage (contents): it differs", "The members differ: table kv differs from the majority on n3"}},
		{differed, node.Integrity{}, "degraded", nil}, // its reply was late
		{differed, node.Integrity{Damage: &damage, Repairs: earlier}, "degraded", nil},
		{differed, repaired, "ok", []string{"n3 was repaired (refilled): it differs"}},
		{differed, repaired, "ok", nil},
	} {
		status := cluster(1, "n1l", "n2v", "n3v")
		status.Members[0].Integrity.Comparison = step.comparison
		status.Members[2].Integrity = step.n3
		view := m.Observe(at(int64(i)), status)
		var events []string
		for _, e := range view.Events[seen:] {
			events = append(events, e.Text)
		}
		seen = len(view.Events)
		if view.Health != step.health || !slices.Equal(events, step.events) {
			t.Errorf("step %d: %s, %q; want %s, %q", i, view.Health, events, step.health, step.events)
		}
	}
}

// A member that was down knows only an older comparison.
func TestDescribeChecks_UsesTheNewestComparison(t *testing.T) {
	status := cluster(1, "n1l", "n2v", "n3v")
	if text := monitor.DescribeChecks(status); text != "" {
		t.Errorf("without any check: %q", text)
	}
	status.Integrity = node.Integrity{Verified: time.Unix(0, 0), Comparison: &node.Comparison{Index: 1, Differences: []node.Difference{{Table: "kv"}}}}
	status.Members[1].Integrity.Comparison = &node.Comparison{Index: 2, Ended: time.Unix(60, 0), Members: []string{"n1", "n2"}}
	const want = "files verified at 1970-01-01T00:00:00Z, 2 members equal at 1970-01-01T00:01:00Z"
	if text, damage := monitor.DescribeChecks(status), monitor.DescribeDamage(status); text != want || damage != nil {
		t.Errorf("%q, with the damage %q", text, damage)
	}
}
