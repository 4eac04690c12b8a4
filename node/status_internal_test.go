package node

import (
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/replication/transport"
)

func TestMember_DescribeFailure_OfAMemberThatAnswers(t *testing.T) {
	m := Member{ID: "a", Name: "n1", Peer: "n1:7302"}
	for err, want := range map[error]string{
		&transport.RefusedError{Reason: transport.WrongVersion, Node: "a"}: "n1 at n1:7302 answers with an error",
		&transport.RefusedError{Reason: transport.NotAccepting, Node: "a"}: "n1 at n1:7302 answers with an error",
		&transport.RemoteError{Text: "busy"}:                               "n1 at n1:7302 answers with an error: busy",
		&transport.RefusedError{Reason: transport.WrongNode, Node: "b"}:    "n1 at n1:7302 does not answer",
		transport.ErrUnsent: "n1 at n1:7302 does not answer",
	} {
		if got := m.describeFailure(transport.Silent, err); !strings.HasPrefix(got, want) {
			t.Errorf("%v is described as %q, want %q", err, got, want)
		}
	}
}

// A member may report no problem although it does not follow the leader.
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
