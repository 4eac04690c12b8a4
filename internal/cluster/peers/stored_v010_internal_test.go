package peers

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/quorate/quorate/internal/cluster/datadir"
	"github.com/quorate/quorate/internal/cluster/peerinfo"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/test/testkit"
)

// Members hear of each other at random, and late. At most one wins, with a log that is at least as new as those of a
// majority. Once any majority and the members that it supports hear each other, one does.
func TestNextSupport(t *testing.T) {
	testkit.Long(t)
	for seed := range uint64(500) {
		random := rand.New(rand.NewPCG(seed, 0))
		members := make([]peerinfo.Info, 2+random.IntN(6))
		var ids []transport.NodeID
		for i := range members {
			ids = append(ids, transport.NodeID(fmt.Sprint(i)))
		}
		for i := range members {
			members[i] = peerinfo.Info{Profile: peerinfo.Profile{Node: ids[i]}, First: ids, Choice: &datadir.StateChoice{Term: random.Uint64N(3), Index: random.Uint64N(3)}}
		}
		step := func(i int, heard []peerinfo.Info) {
			if m := *members[i].Choice; m.Supports != ids[i] {
				m.Supports = nextSupport(members[i], heard)
				members[i].Choice = &m
			}
		}
		said := slices.Clone(members)
		for range random.IntN(40) {
			i := random.IntN(len(members))
			step(i, slices.DeleteFunc(slices.Clone(said), func(peerinfo.Info) bool { return random.IntN(3) == 0 }))
			late := random.IntN(len(members))
			said[late] = members[late]
		}
		running := random.Perm(len(members))[:len(members)/2+1]
		for range 3 * len(members) {
			var heard []peerinfo.Info
			for _, i := range running {
				heard = append(heard, members[i])
			}
			for _, i := range running {
				step(i, heard)
				if supported := slices.Index(ids, members[i].Choice.Supports); supported >= 0 && !slices.Contains(running, supported) {
					running = append(running, supported)
				}
			}
		}
		winners := slices.DeleteFunc(slices.Clone(members), func(m peerinfo.Info) bool { return m.Choice.Supports != m.Node })
		if len(winners) != 1 {
			t.Fatalf("seed %d: %d winners", seed, len(winners))
		}
		notNewer := slices.DeleteFunc(slices.Clone(members), func(m peerinfo.Info) bool {
			a, b := m.Choice, winners[0].Choice
			return a.Term > b.Term || a.Term == b.Term && a.Index > b.Index
		})
		if len(notNewer) <= len(members)/2 {
			t.Fatalf("seed %d: a majority has newer logs than the winner", seed)
		}
	}
}
