package peers

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/cluster/datadir"
	"github.com/quorate/quorate/internal/cluster/peerinfo"
	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/replication/transport"
)

func TestRemovalClaims_Believe_NeedsTwoMembersThatAgree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var claims removalClaims
		for i, step := range []struct {
			after time.Duration
			by    transport.NodeID
			index uint64
			want  bool
		}{
			{0, "a", 7, false},
			{0, "a", 7, false},
			{0, "stranger", 7, false},
			{0, "b", 8, false},
			{2 * removalInterval, "b", 7, false},
			{0, "a", 7, true},
		} {
			time.Sleep(step.after)
			without := raftgroup.Configuration{Index: step.index, Members: []transport.NodeID{"a", "b"}}
			if got := claims.believe(step.by, without, 2); got != step.want {
				t.Errorf("step %d, %+v: got %v", i, step, got)
			}
		}
	})
}

func TestClaimIn_OnlyAnotherClusterOfTheServiceWithThisAddress(t *testing.T) {
	own := &datadir.Identity{Service: "bank", Cluster: "own", Peer: "a:1", Lineage: []datadir.Ancestor{{Cluster: "ended", Recovered: true}}}
	for name, change := range map[string]func(*peerinfo.Info){
		"a rival":               func(*peerinfo.Info) {},
		"no cluster":            func(info *peerinfo.Info) { info.Cluster = "" },
		"this cluster":          func(info *peerinfo.Info) { info.Cluster = "own" },
		"the recovered cluster": func(info *peerinfo.Info) { info.Cluster = "ended" },
		"another service":       func(info *peerinfo.Info) { info.Service = "shop" },
		"another address":       func(info *peerinfo.Info) { info.Profiles[0].Peer = "b:1" },
		"a removed member":      func(info *peerinfo.Info) { info.Configuration.Index = 9 },
	} {
		info := peerinfo.Info{Service: "bank", Cluster: "other", Profiles: []peerinfo.Profile{{Node: "x", Peer: "a:1"}}}
		change(&info)
		if got := claimIn(info, own); (got != nil) != (name == "a rival") {
			t.Errorf("%s: the claim is %+v", name, got)
		}
	}
}

func TestRecoveryReport_Confirm(t *testing.T) {
	report := RecoveryReport{Members: []Survivor{{ID: "a"}, {ID: "b", Lost: true}, {ID: "c", Lost: true}}}
	withB := &datadir.RecoveryPlan{Attempt: 1, Survivors: []transport.NodeID{"a", "b"}}
	for _, c := range []struct {
		lost     string
		previous *datadir.RecoveryPlan
		attempt  uint64 // 0 if it is refused
	}{
		{"", nil, 1}, {"b c", nil, 1}, {"b", nil, 0}, {"a b c", nil, 0}, {"d", nil, 0}, {"", withB, 0}, {"b c", withB, 2},
	} {
		plan := &datadir.RecoveryPlan{Attempt: 1}
		err := report.confirm(plan, c.previous, strings.Fields(c.lost))
		if (err != nil) != (c.attempt == 0) || err == nil && plan.Attempt != c.attempt {
			t.Errorf("%+v: attempt %d, %v", c, plan.Attempt, err)
		}
	}
}

func TestCheckReleases_NoObserverBesideAnOlderRelease(t *testing.T) {
	older, newer := peerinfo.Profile{Start: 1}, peerinfo.Profile{Start: 1, KnowsObservers: true}
	observer := peerinfo.Profile{Start: 1, KnowsObservers: true, NeverVote: true}
	for _, tt := range []struct {
		joining, member peerinfo.Profile
		refused         bool
	}{
		{observer, older, true}, {older, observer, true}, {observer, peerinfo.Profile{Start: 1, NeverVote: true}, false},
		{observer, newer, false}, {observer, observer, false}, {observer, peerinfo.Profile{}, false}, {older, newer, false}, {newer, older, false},
	} {
		if err := checkReleases(tt.joining, tt.member); (err != nil) != tt.refused {
			t.Errorf("%+v joins %+v: %v", tt.joining, tt.member, err)
		}
	}
}
