package node_test

import (
	"testing"
	"time"

	"github.com/quorate/quorate/node"
)

func TestStatus_Differences_EndWithARepairWhoseClockIsBehind(t *testing.T) {
	compared := &node.Comparison{Differences: []node.Difference{{Table: "kv", Members: []string{"n2"}}}}
	compared.Began = time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
	for repaired, want := range map[time.Duration]int{time.Second: 0, -time.Second: 0, -time.Minute: 1} {
		member := node.Member{Name: "n2", Integrity: node.Integrity{Repairs: []node.Repair{{Method: "refilled", At: compared.Began.Add(repaired)}}}}
		status := node.Status{Integrity: node.Integrity{Comparison: compared}, Members: []node.Member{member}}
		if got := status.Differences(); len(got) != want {
			t.Errorf("with a repair %v after the comparison, the differences are %v, want %d", repaired, got, want)
		}
	}
}
