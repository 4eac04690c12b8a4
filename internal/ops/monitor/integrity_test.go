package monitor_test

import (
	"testing"
	"time"

	"github.com/quorate/quorate/internal/ops/monitor"
	"github.com/quorate/quorate/node"
)

// A member that was down knows only an older comparison.
func TestDescribeChecks_UsesTheNewestComparison(t *testing.T) {
	status := cluster(1, "n1l", "n2v", "n3v")
	if text := monitor.DescribeChecks(status); text != "" {
		t.Errorf("without any check: %q", text)
	}
	status.Integrity = node.Integrity{Verified: time.Unix(0, 0), Comparison: &node.Comparison{Index: 1, Differences: []node.Difference{{Table: "kv", Members: []string{"n3"}}}}}
	status.Members[1].Integrity.Comparison = &node.Comparison{Index: 2, Ended: time.Unix(60, 0), Members: []string{"n1", "n2"}}
	const want = "files verified at 1970-01-01T00:00:00Z, no differences between members at 1970-01-01T00:01:00Z"
	if text, concerns := monitor.DescribeChecks(status), status.Concerns(); text != want || concerns != nil {
		t.Errorf("%q, with the concerns %q", text, concerns)
	}
}
