package clocksync

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/test/memnet"
)

// A query does not use what a node knows of log time in an earlier term than that of the leader.
func TestClock_Update_ReportsAnUnknownTerm(t *testing.T) {
	term := uint64(9)
	c := New(logtime.NewClock(func() time.Duration { return time.Minute }, time.Now, logtime.Note{}), nil, func() uint64 { return term }, nil)
	for _, tt := range []struct {
		leader uint64
		known  bool
	}{{8, true}, {9, true}, {10, false}} {
		if known := c.Update(logtime.Reading{Stamp: 1, Time: 100, Term: tt.leader}); known != tt.known {
			t.Errorf("the time of a leader of term %d is taken in term %d: %v", tt.leader, term, known)
		}
	}
}

func TestClock_Serve_RefusesATruncatedRequest(t *testing.T) {
	request := append(logtime.Reading{Stamp: 1, Time: 100, Term: 1}.Append(nil), make([]byte, 8)...)
	for length := range len(request) + 1 {
		c := New(logtime.NewClock(func() time.Duration { return time.Minute }, time.Now, logtime.Note{}), nil, func() uint64 { return 1 }, nil)
		c.serve(t.Context(), transport.Member{}, request[:length], func(_ []byte, err error) {
			if isWhole := length == len(request); (err == nil) != isWhole || (c.Reading().Term == 1) != isWhole {
				t.Errorf("%d of %d bytes: error %v, estimate of term %d", length, len(request), err, c.Reading().Term)
			}
		})
	}
}

// A new leader needs the answers of a majority. Its only other voter restarts at another address meanwhile.
func TestClock_Collect_FindsAMovedMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network, cluster := memnet.New(), transport.NewClusterID()
		start := func(self transport.Member) Syncer {
			listener, err := network.Listen(self.Addr)
			if err != nil {
				t.Fatal(err)
			}
			c := Syncer{Clock: New(logtime.NewClock(func() time.Duration { return time.Hour }, time.Now, logtime.Note{}), nil, func() uint64 { return 1 }, nil)}
			c.Port = transport.New(transport.Config{
				Listener: listener, Dial: network.Host(string(self.ID)).Dial, Self: func() (transport.ClusterID, transport.Member) { return cluster, self },
			})
			c.Serve(c.Port)
			c.Port.Start()
			t.Cleanup(func() { c.Port.Close() })
			return c
		}
		leader := start(transport.Member{ID: transport.NewNodeID(), Addr: "leader:1"})
		other := transport.Member{ID: transport.NewNodeID(), Addr: "old:1"}
		start(transport.Member{ID: other.ID, Addr: "new:1"})
		moved := time.Now().Add(time.Second)
		leader.Locate = func(transport.NodeID) string {
			if time.Now().Before(moved) {
				return "old:1"
			}
			return "new:1"
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if answers := leader.collect(ctx, logtime.State{}, []transport.Member{other}); len(answers) != 2 {
			t.Errorf("%d of 2 voters answered within a minute", len(answers))
		}
	})
}
