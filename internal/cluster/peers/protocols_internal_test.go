package peers

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/cluster/peerinfo"
	"github.com/quorate/quorate/internal/replication/transport"
)

func TestRemoval_AddReport_KeepsTheLastRecentMessageOfEachNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r removal
		for i, step := range []struct {
			after time.Duration
			by    transport.NodeID
			want  int
		}{{0, "a", 1}, {0, "a", 1}, {0, "b", 2}, {2 * removalInterval, "b", 1}} {
			time.Sleep(step.after)
			if got := r.addReport(peerinfo.Info{Profile: peerinfo.Profile{Node: step.by}}); len(got) != step.want {
				t.Errorf("step %d: %d reports, want %d", i, len(got), step.want)
			}
		}
	})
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
