package integrity

import (
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/replication/transport"
)

func TestStandoff_Source(t *testing.T) {
	kinds := map[rune]condition{
		'x': {Index: 90, FirstEntry: 70},              // suspect
		'y': {Index: 90, FirstEntry: 70},              // suspect, with other contents
		's': {Index: 90, FirstEntry: 70, Sound: true}, // with the contents of y
		'l': {Index: 70, FirstEntry: 50, Sound: true}, // it lags, but the log reaches it
		'b': {Index: 69, FirstEntry: 50, Sound: true},
		'e': {}, // empty
		'd': {FirstEntry: 70, Damaged: true},
	}
	// The members are a, b, c and so on, and a asks. A dash is silent, and those after the bar have no vote.
	for _, test := range []struct {
		members      string
		leader, want transport.NodeID
	}{
		{"xyb", "a", "a"}, {"xyb", "b", "b"}, {"xyb", "", "a"}, {"xy|e", "b", "b"},
		{"xyybb", "a", "b"}, {"xyybb", "c", "c"}, {"xxdbb", "c", "a"},
		{"xdb", "", "a"}, {"xdb", "b", "a"}, {"xdd", "a", "a"},
		{"xyb|s", "a", "b"}, {"xdb|yy", "", "a"}, {"|xydd", "", "a"}, {"|xsdd", "", "a"},
		{"xy-", "a", ""}, {"xyl", "a", ""}, {"xsb", "a", ""}, {"xsb", "b", ""}, {"xy", "a", ""}, {"xyyb-", "b", ""}, {"exy", "b", ""},
	} {
		var members []raftgroup.Member
		conditions, hashes := make(map[transport.NodeID]condition), make(map[transport.NodeID]uint64)
		votes, _, _ := strings.Cut(test.members, "|")
		for i, kind := range strings.ReplaceAll(test.members, "|", "") {
			id := transport.NodeID(rune('a' + i))
			members = append(members, raftgroup.Member{Member: transport.Member{ID: id}, Voter: i < len(votes)})
			if kind != '-' {
				conditions[id] = kinds[kind]
			}
			hashes[id] = map[rune]uint64{'x': 1, 'y': 2, 's': 2}[kind]
		}
		var got transport.NodeID
		if s, found := findStandoff(members, conditions, "a", test.leader); found {
			digests := make(map[transport.NodeID]digest)
			for _, id := range idsOf(s.current) {
				digests[id] = digest{Hash: hashes[id]}
			}
			got = s.source(addSupport(nil, digests))
		}
		if got != test.want {
			t.Errorf("%s with the leader %q: the source is %q, want %q", test.members, test.leader, got, test.want)
		}
	}
}
