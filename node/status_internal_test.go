package node

import (
	"strings"
	"testing"
)

// A member of release v0.2.0 reports only its role and term.
func TestStatus_MarkNonFollowers(t *testing.T) {
	for _, c := range []struct {
		other Member
		want  string
	}{
		{Member{Reached: true, Role: Follower, Term: 5}, ""},
		{Member{}, ""},
		{Member{Reached: true, Role: Follower, Term: 5, NotReady: "its own reason"}, "its own reason"},
		{Member{Reached: true, Role: Follower, Term: 6}, "it is in term 6, and the leader is in term 5"},
		{Member{Reached: true, Role: Leader, Term: 4}, "it is in term 4, and the leader is in term 5"},
		{Member{Reached: true, Role: Candidate, Term: 5}, "it follows no leader, and has the role candidate"},
	} {
		s := Status{Members: []Member{c.other, {Reached: true, Role: Leader, Term: 5}}}
		s.markNonFollowers()
		if s.Members[0].NotReady != c.want || s.Members[1].NotReady != "" {
			t.Errorf("%+v: got %+v, want %q", c.other, s.Members, c.want)
		}
	}
}

func TestWithExcerpts_OnlyCopy_ShowsItsBeginning(t *testing.T) {
	line := `{"table":"kv","key":"doc","row":{"value":"balance=900` + strings.Repeat(".", 200)
	if got := withExcerpts([]RowCopy{{Line: line}, {}})[0].Excerpt; got != line[:2*excerptBytes]+"…" {
		t.Errorf("the excerpt is %q", got)
	}
}
