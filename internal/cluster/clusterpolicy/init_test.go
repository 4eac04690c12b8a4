package clusterpolicy_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/base/level"
	"github.com/quorate/quorate/internal/cluster/clusterpolicy"
	"github.com/quorate/quorate/internal/cluster/datadir"
	"github.com/quorate/quorate/internal/cluster/peerinfo"
)

// newNodes returns the new node a, and the answers of b and c. All three are ready for init.
func newNodes() (*clusterpolicy.Node, []peerinfo.Answer) {
	var all []peerinfo.Answer
	for _, id := range (ids{"a", "b", "c"}) {
		a := answer(id, "")
		a.LevelMax, a.Join, a.Waiting = level.Max, []string{"a", "b", "c"}, &peerinfo.Waiting{Finds: ids{"a", "b", "c"}, Listened: time.Minute}
		all = append(all, a)
	}
	settings := clusterpolicy.Settings{Others: []string{"b", "c"}, Position: 1}
	return &clusterpolicy.Node{Info: all[0].Info, Settings: settings, Stored: &datadir.Identity{}}, all[1:]
}

func TestInit_Table(t *testing.T) {
	type change = func(n *clusterpolicy.Node, b, c *peerinfo.Answer)
	dials := func(d peerinfo.Dialer) change {
		return func(_ *clusterpolicy.Node, b, _ *peerinfo.Answer) { b.Waiting.Dialers = []peerinfo.Dialer{d} }
	}
	restoring := func(then change) change {
		return func(n *clusterpolicy.Node, b, c *peerinfo.Answer) {
			n.Waiting.Restore, b.Waiting.Restore, c.Waiting.Restore = "x", "x", "x"
			then(n, b, c)
		}
	}
	setAside := func(neverVote bool) change {
		return func(n *clusterpolicy.Node, b, c *peerinfo.Answer) {
			if c.Seeks, c.NeverVote = "old", neverVote; neverVote {
				n.Waiting.Finds, b.Waiting.Finds = ids{"a", "b"}, ids{"a", "b"}
			}
		}
	}
	member := func(cluster string, index uint64, first ids) change {
		return func(_ *clusterpolicy.Node, _, c *peerinfo.Answer) {
			*c = answer("c", cluster)
			c.End.Index, c.First, c.Leader = index, first, "gone"
		}
	}
	for name, tt := range map[string]struct {
		change change
		want   clusterpolicy.Kind
		text   string
	}{
		"all are new": {func(*clusterpolicy.Node, *peerinfo.Answer, *peerinfo.Answer) {}, clusterpolicy.Found, ""},
		"a leader": {func(_ *clusterpolicy.Node, b, c *peerinfo.Answer) {
			*b, c.Err = serving("b", "old"), errors.New("down")
		}, clusterpolicy.Proceed, ""},
		"silent": {func(_ *clusterpolicy.Node, _, c *peerinfo.Answer) {
			*c = peerinfo.Answer{Addr: "c", Err: errors.New("down")}
		}, clusterpolicy.Wait, "c does not answer"},
		"one node twice":  {func(_ *clusterpolicy.Node, b, c *peerinfo.Answer) { c.Info = b.Info }, clusterpolicy.Wait, "b and c in --join lead to the same node"},
		"this node twice": {func(n *clusterpolicy.Node, _, c *peerinfo.Answer) { c.Info = n.Info }, clusterpolicy.Wait, "a and c in --join"},
		"only this node": {func(n *clusterpolicy.Node, b, _ *peerinfo.Answer) {
			n.Position, n.Others, n.Waiting.Finds = 0, []string{"b"}, ids{"a"}
			b.Info = n.Info
		}, clusterpolicy.Decline, "exactly as it is advertised"},
		"wrong advertise": {func(_ *clusterpolicy.Node, _, c *peerinfo.Answer) { c.Peer = "far" }, clusterpolicy.Wait, "advertises far"},
		"another service": {func(_ *clusterpolicy.Node, _, c *peerinfo.Answer) { c.Service = "shop" }, clusterpolicy.Decline, `runs the service "shop"`},
		"v0.6.0":          {func(_ *clusterpolicy.Node, _, c *peerinfo.Answer) { c.Waiting = nil }, clusterpolicy.Decline, "c runs a release of Quorate without init"},
		"other names":     {func(_ *clusterpolicy.Node, _, c *peerinfo.Answer) { c.Waiting.Finds = ids{"a", "x", "c"} }, clusterpolicy.Wait, "c does not find the same nodes"},
		"just started":    {func(_ *clusterpolicy.Node, _, c *peerinfo.Answer) { c.Waiting.Listened = time.Second }, clusterpolicy.Wait, "c is still listening"},
		"a repair":        {func(_ *clusterpolicy.Node, _, c *peerinfo.Answer) { c.Waiting.Repairs = true }, clusterpolicy.Decline, "c repairs itself"},

		"a survivor":               {member("old", 9, ids{"x", "y", "c"}), clusterpolicy.Decline, "run recover"},
		"a member without data":    {member("old", 0, ids{"x", "y", "c"}), clusterpolicy.Decline, "empty this one's data directory"},
		"an interrupted init":      {member("new", 0, ids{"a", "b", "c"}), clusterpolicy.Wait, "no leader answers"},
		"data set aside":           {setAside(false), clusterpolicy.Decline, "c belongs to cluster old"},
		"an observer's data":       {setAside(true), clusterpolicy.Decline, "c belongs to cluster old"},
		"restore: data set aside":  {restoring(setAside(false)), clusterpolicy.Decline, "c belongs to cluster old"},
		"restore: observer's data": {restoring(setAside(true)), clusterpolicy.Restore, ""},

		"a member dials":         {dials(peerinfo.Dialer{Node: "x", Peer: "x"}), clusterpolicy.Decline, "the node at x has data"},
		"an observer dials":      {dials(peerinfo.Dialer{Node: "x", Peer: "x", Observer: true}), clusterpolicy.Decline, "the node at x has data"},
		"another init's founder": {dials(peerinfo.Dialer{Node: "c", Peer: "c"}), clusterpolicy.Wait, ""},
		"an unlisted founder": {func(_ *clusterpolicy.Node, b, _ *peerinfo.Answer) {
			b.Waiting.Finds, b.Waiting.Dialers = ids{"x", "b", "c"}, []peerinfo.Dialer{{Node: "x", Peer: "x"}}
		}, clusterpolicy.Wait, "the node at x"},
		"restore: a member dials":    {restoring(dials(peerinfo.Dialer{Node: "x"})), clusterpolicy.Decline, ""},
		"restore: an observer dials": {restoring(dials(peerinfo.Dialer{Node: "x", Observer: true})), clusterpolicy.Restore, ""},
	} {
		n, answers := newNodes()
		tt.change(n, &answers[0], &answers[1])
		got := n.Init(answers, clusterpolicy.Request{Elapsed: 5 * time.Second, Listen: 3 * time.Second}, "fresh")
		if got.Kind != tt.want || !strings.Contains(fmt.Sprint(got.Text, got.Err), tt.text) {
			t.Errorf("%s: got %+v", name, got)
		}
		if kind := n.Seek(answers, "fresh").Kind; kind == clusterpolicy.Found || kind == clusterpolicy.Restore {
			t.Errorf("%s: the node founds a cluster by itself", name)
		}
	}
}

// A node that --join lists under another name asks itself. A second init may found the cluster between that answer and the decision.
func TestInit_IgnoresItsOwnOlderAnswer(t *testing.T) {
	n, answers := newNodes()
	n.Position, n.Others = 0, []string{"name-of-a", "b", "c"}
	answers = append(answers, peerinfo.Answer{Addr: "name-of-a", Info: n.Info})
	if got := n.Init(answers, clusterpolicy.Request{}, "first"); got.Kind != clusterpolicy.Found {
		t.Fatalf("the first init: got %+v", got)
	}
	n.Cluster, n.Waiting = "first", nil
	if got := n.Init(answers, clusterpolicy.Request{Listen: time.Second}, "second"); got.Kind != clusterpolicy.Wait || !strings.Contains(got.Text, "member of cluster first") {
		t.Errorf("the second init: got %+v", got)
	}
}

func TestInit_NumberOfVoters(t *testing.T) {
	for voters, want := range map[int]struct{ first, count int }{0: {3, 3}, 1: {1, 1}, 5: {3, 5}} {
		n, answers := newNodes()
		n.Init(answers, clusterpolicy.Request{Voters: voters}, "fresh").Save(n.Stored)
		if id := n.Stored; len(id.InitialMembers) != want.first || id.InitialVoters != (datadir.InitialVoters{Cluster: "fresh", Count: want.count}) {
			t.Errorf("with %d voters: %+v", voters, id)
		}
	}
}

func TestSeek_HalfFormedCluster_IsAdopted(t *testing.T) {
	n, answers := newNodes()
	answers[0] = answer("b", "half")
	answers[0].First, answers[0].Began, answers[0].Level, answers[0].End.Index = ids{"b", "a", "c"}, 1, level.WrittenMin, 0
	n.Seek(answers, "fresh").Save(n.Stored)
	if id := n.Stored; id.Cluster != "half" || id.Since != 1 || len(id.InitialMembers) != 3 || id.InitialMembers[0].Node != "b" || id.InitialVoters.Count != 0 {
		t.Errorf("got %+v", id)
	}
}
