package clusterpolicy_test

import (
	"errors"
	"testing"

	"github.com/quorate/quorate/internal/base/level"
	"github.com/quorate/quorate/internal/cluster/clusterpolicy"
	"github.com/quorate/quorate/internal/cluster/fatal"
	"github.com/quorate/quorate/internal/cluster/peerinfo"
	"github.com/quorate/quorate/internal/replication/transport"
)

// release returns the answer of a node in a cluster at a level, whose release supports levelMax.
func release(id transport.NodeID, cluster string, at, levelMax int) peerinfo.Answer {
	a := answer(id, cluster)
	a.Level, a.LevelMax = at, levelMax
	return a
}

func TestOlderMember_WhenAskedAndWithoutALeader(t *testing.T) {
	type answers = []peerinfo.Answer
	older, silent := release("b", "own", 2, 3), peerinfo.Answer{Addr: "c", Err: transport.ErrUnsent}
	for name, tt := range map[string]struct {
		level                      int
		answers                    answers
		stopsWhenAsked, stopsLater bool
	}{
		"v0.7.0 at a low level":         {2, answers{release("b", "own", 2, 5), silent}, false, false},
		"v0.7.0 at level 4":             {4, answers{release("b", "own", 4, 5), silent}, false, false},
		"v0.6.0 at a low level":         {2, answers{release("b", "own", 2, 4), silent}, true, true},
		"v0.6.0 at level 4":             {4, answers{release("b", "own", 4, 4), silent}, true, true},
		"v0.6.0 beside a majority":      {4, answers{release("b", "own", 4, 4), release("c", "own", 4, 5)}, true, false},
		"v0.6.0 after the finish":       {5, answers{release("b", "own", 4, 4), silent}, false, false},
		"v0.2.0, which sends no levels": {1, answers{release("b", "own", 0, 0), silent}, true, true},
		"an older member":               {2, answers{older, silent}, true, true},
		"beside a supported majority":   {2, answers{older, release("c", "own", 2, 5)}, true, false},
		"a stranger makes no majority":  {2, answers{older, release("c", "other", 4, 5)}, true, true},
		"an observer makes no majority": {2, answers{older, silent, release("o", "own", 2, 5)}, true, true},
		"another member has the level":  {2, answers{older, silent, release("o", "own", 4, 5)}, false, false},
		"this node has the level":       {4, answers{older, silent}, false, false},
		"an older stranger":             {2, answers{release("b", "other", 2, 3), silent}, false, false},
		"an older empty node":           {2, answers{release("b", "", 0, 3), silent}, false, false},
	} {
		n := voterA()
		n.Level, n.LevelMax, n.PeerLevelMin = tt.level, level.Max, level.PreviousMax
		if got := n.CheckReleases(n.Cluster, tt.answers); errors.Is(got.Err, fatal.ErrPermanent) != tt.stopsWhenAsked {
			t.Errorf("%s: when it asks: %v", name, got.Err)
		}
		if got := n.Survey(tt.answers); (got.Kind == clusterpolicy.Stop) != tt.stopsLater {
			t.Errorf("%s: without a leader: %+v", name, got)
		}
	}
}
