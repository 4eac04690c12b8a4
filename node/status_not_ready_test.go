package node_test

import (
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/ops/monitor"
	"github.com/quorate/quorate/node"
)

// statusWith returns a status in which n0 leads. A voter is + if it serves, ~ if it cannot, and - if it does not
// answer. An l is a learner that cannot serve.
func statusWith(members string) node.Status {
	s := node.Status{Cluster: "c", Leader: host(0), Level: 1}
	for i, c := range members {
		m := node.Member{ID: host(i), Name: host(i), Voter: c != 'l', Reached: c != '-', AppliedIndex: 1, LevelMax: 2}
		if c == '~' || c == 'l' {
			m.NotReady = "it is catching up"
		}
		s.Members = append(s.Members, m)
	}
	return s
}

func TestStatus_MemberThatCannotServe_DoesNotCount(t *testing.T) {
	for _, c := range []struct {
		members, want string
		tolerance     int
	}{
		{"+++", "3 of 3 voters answer, n0 leads, 1 more may fail", 1},
		{"+++l", "3 of 3 voters answer, n0 leads, 1 more may fail", 1},
		{"++~", "3 of 3 voters answer but n2 cannot serve, n0 leads, none may fail", 0},
		{"+~-", "2 of 3 voters answer but n1 cannot serve, n0 leads, none may fail", 0},
		{"~~~", "3 of 3 voters answer but n0, n1 and n2 cannot serve, n0 leads, none may fail", 0},
		{"++++~", "5 of 5 voters answer but n4 cannot serve, n0 leads, 1 more may fail", 1},
		{"~--", "1 of 3 voters answer: there is no majority", -1},
	} {
		s := statusWith(c.members)
		if monitor.Describe(s) != c.want || s.Tolerance() != c.tolerance {
			t.Errorf("%s: %q with the tolerance %d, want %q and %d", c.members, monitor.Describe(s), s.Tolerance(), c.want, c.tolerance)
		}
		if u := s.Upgrade(); u.FinishDue != (c.members == "+++") {
			t.Errorf("%s: %+v", c.members, u)
		}
	}
	s := statusWith("+++l")
	if role := monitor.RoleOf(s, s.Members[3]); role != "learner" {
		t.Errorf("a member without a vote that cannot serve is a %s", role)
	}
	for _, outage := range []string{"~--l", "-~~l"} {
		if s := statusWith(outage); monitor.RoleOf(s, s.Members[3]) != "standby" {
			t.Errorf("%s: without a leader, a standby is a %s", outage, monitor.RoleOf(s, s.Members[3]))
		}
	}
	if u := s.Upgrade(); !strings.HasSuffix(u.Summary, "until n3 can serve") {
		t.Errorf("the upgrade is at %s", u.Summary)
	}
}
