package diskspace

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/internal/test/memnet"
)

// A learner is promoted only when its room is known, however long it takes to answer. A distant voter is in each plan.
func TestSpace_DistantMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network, cluster := memnet.New(), transport.NewClusterID()
		leader, learner := transport.Member{ID: "0000000000000001", Addr: "a:1"}, transport.Member{ID: "0000000000000002", Addr: "b:1"}
		listener, err := network.Listen(learner.Addr)
		if err != nil {
			t.Fatal(err)
		}
		server := transport.New(transport.Config{
			Listener: listener, Dial: network.Host("b").Dial, Group: 1,
			Self: func() (transport.ClusterID, transport.Member) { return cluster, learner },
		})
		server.Handle(transport.Control, transport.MethodSpace, func(_ context.Context, _ transport.Member, _ []byte, reply func([]byte, error)) {
			time.AfterFunc(2*spacePatience, func() { reply([]byte(`{"total":1000}`), nil) })
		})
		server.Start()
		defer server.Close()
		port := transport.New(transport.Config{
			Dial: network.Host("a").Dial, Group: 1,
			Self: func() (transport.ClusterID, transport.Member) { return cluster, leader },
		})
		defer port.Close()

		var trip time.Duration
		s := &Monitor{survey: survey{port: port, memory: time.Second, patience: time.Second}}
		s.survey.roundTrip = func(transport.Member) time.Duration { return trip }
		members := []raftgroup.Member{{Member: leader, Voter: true}, {Member: learner}}
		for round, want := range []bool{false, true} {
			others := s.survey.ask(t.Context(), leader.ID, members, nil, 0)
			s.plan.Store(planSpace(memberSpace{Member: leader}, members, others))
			if got := s.HasSpace(learner.ID); got != want {
				t.Errorf("hasRoom after question %d = %v, want %v", round+1, got, want)
			}
		}

		members[1].Voter = true
		for want, measured := range []time.Duration{0, 2 * spacePatience} {
			trip = measured
			s.survey.forget()
			if got := len(s.survey.ask(t.Context(), leader.ID, members, nil, 0)); got != want {
				t.Errorf("with a round trip of %v, %d voters are in the plan, want %d", trip, got, want)
			}
		}
	})
}

func TestSpaceTerms_SnapshotGivesRoom(t *testing.T) {
	// Sizes are in MiB. The leader's is from the time of then.
	for name, tt := range map[string]struct {
		leader, then, now, free int64
		needed, want            bool
	}{
		"data was deleted":             {leader: 1, then: 5, now: 5, free: 12, want: true},
		"both states have grown":       {leader: 1, then: 1, now: 5, free: 12},
		"a snapshot has arrived":       {leader: 1, then: 5, now: 1, free: 16},
		"the leader tells no size":     {leader: 0, then: 5, now: 5, free: 12},
		"too little was deleted":       {leader: 3, then: 5, now: 5, free: 8},
		"too little, but it is needed": {leader: 3, then: 5, now: 5, free: 8, needed: true, want: true},
	} {
		terms := spaceTerms{Needed: tt.needed, Resume: spaceStep, State: tt.leader << 20, ownState: tt.then << 20}
		if got := terms.snapshotGivesRoom(storage.Headroom{State: tt.now << 20, Free: tt.free << 20, Reserve: 8 << 20}); got != tt.want {
			t.Errorf("%s: %v, want %v", name, got, tt.want)
		}
	}
}
