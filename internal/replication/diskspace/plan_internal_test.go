package diskspace

import (
	"fmt"
	"testing"

	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/replication/transport"
)

func TestPlanSpace(t *testing.T) {
	// Sizes are in MiB, of a reserve of 32. The first member leads.
	type member struct {
		total                           int64
		aside, learner, silent, stalled bool
	}
	for name, tt := range map[string]struct {
		members []member
		limit   int64
		// want has for each member: a if it stands aside, n if it is needed, - otherwise.
		want string
	}{
		"a follower is full":            {[]member{{total: 90}, {total: 80}, {total: -1}}, 80, "--a"},
		"the leader is full":            {[]member{{total: -1}, {total: 80}, {total: 90}}, 80, "a--"},
		"a small disk has room":         {[]member{{total: 90}, {total: 80}, {total: 5}}, 80, "---"},
		"equal disks":                   {[]member{{total: 9}, {total: 4}, {total: -3}}, -3, "---"},
		"a majority is full":            {[]member{{total: 90}, {total: -20}, {total: -25}}, -25, "---"},
		"another voter is silent":       {[]member{{total: 90}, {silent: true}, {total: -1, aside: true}}, -1, "n-n"},
		"two have stood aside":          {[]member{{total: 90}, {total: -1, aside: true}, {total: -2, aside: true}}, -2, "nnn"},
		"two of five are full":          {[]member{{total: 90}, {total: -1}, {total: 70}, {total: -9}, {total: 80}}, 70, "-a-a-"},
		"a learner is full":             {[]member{{total: 90}, {total: -1, learner: true}}, 90, "na"},
		"a learner is no majority":      {[]member{{total: 90}, {total: -1}, {total: 80, learner: true}}, -1, "nn-"},
		"too little room to return":     {[]member{{total: 90}, {total: 80}, {total: 1, aside: true}}, 80, "nna"},
		"enough room to return":         {[]member{{total: 90}, {total: 80}, {total: 3, aside: true}}, 80, "nn-"},
		"aside, and the others fill up": {[]member{{total: 12}, {total: 10}, {total: -1, aside: true}}, 10, "nna"},

		"another voter is stalled":     {[]member{{total: 90}, {total: 80, stalled: true}, {total: -1, aside: true}}, -1, "nnn"},
		"one of five is stalled":       {[]member{{total: 90}, {total: 80, stalled: true}, {total: 70}, {total: -1}, {total: -30, aside: true}}, -1, "n-nna"},
		"stalled, with more room":      {[]member{{total: 90}, {total: 80, stalled: true}, {total: 5}}, 5, "n-n"},
		"stalled, with less room":      {[]member{{total: 9}, {total: 4}, {total: -3, stalled: true}}, 4, "nn-"},
		"stalled, and another is down": {[]member{{total: 90}, {silent: true}, {total: -1, stalled: true}}, -1, "n-n"},
	} {
		var members []raftgroup.Member
		var answers []memberSpace
		for i, m := range tt.members {
			id := transport.Member{ID: transport.NodeID(fmt.Sprint(i))}
			members = append(members, raftgroup.Member{Member: id, Voter: !m.learner})
			if !m.silent {
				answers = append(answers, memberSpace{id, spaceReport{Total: m.total << 20, Reserve: 32 << 20, Aside: m.aside}, m.stalled})
			}
		}
		plan, got := planSpace(answers[0], members, answers[1:]), ""
		for _, m := range members {
			switch terms := plan.terms[m.ID]; {
			case terms.Aside:
				got += "a"
			case terms.Needed:
				got += "n"
			default:
				got += "-"
			}
			if plan.terms[m.ID].Aside && plan.hasSpace[m.ID] {
				t.Errorf("%s: member %s stands aside and could get a vote", name, m.ID)
			}
		}
		if limit := plan.limit.Total >> 20; got != tt.want || limit != tt.limit {
			t.Errorf("%s: %s with a limit of %d, want %s and %d", name, got, limit, tt.want, tt.limit)
		}
	}
}
