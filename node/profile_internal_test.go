package node

import (
	"testing"

	"github.com/quorate/quorate/internal/raftgroup"
	"github.com/quorate/quorate/internal/transport"
)

// A member of release 6dd6c22 passes profiles on without Backups.
func TestMemberRecords_Learn_KeepsBackups(t *testing.T) {
	records := &memberRecords{
		id: "self", members: make(map[transport.NodeID]*memberRecord), unsaved: make(chan struct{}, 1),
		current: func() []raftgroup.Member { return nil },
	}
	for i, step := range []struct {
		from          transport.NodeID
		start         uint64
		backups, want bool
	}{
		{from: "old", start: 1},
		{from: "new", start: 1, backups: true, want: true},
		{from: "old", start: 1, want: true},
		{from: "old", start: 2},
		{from: "member", start: 2, backups: true, want: true},
		{from: "member", start: 3},
	} {
		records.learn([]profile{{Node: "member", Start: step.start, Backups: step.backups}}, step.from)
		if got := records.profile("member").Backups; got != step.want {
			t.Errorf("after step %d, %+v, Backups is %v", i, step, got)
		}
	}
}
