package replica

import (
	"context"
	"log/slog"
	"os"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/replication/integrity"
	"github.com/quorate/quorate/internal/replication/localdata"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/sys/platform"
	"github.com/quorate/quorate/internal/test/memnet"
	"github.com/quorate/quorate/kv"
)

// openReplica returns a replica that is open and has not started. cancel makes it begin to close.
func openReplica(t *testing.T) (r *Replica, cancel func()) {
	t.Helper()
	fs := vfs.NewMem()
	if err := fs.MkdirAll("data", 0o700); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	r = New(ctx, Config{
		Data: localdata.Config{
			Group: 1, Service: kv.Service, Dir: "data", Log: slog.New(slog.DiscardHandler), Failed: func(err error) { t.Error(err) },
			Platform: platform.Platform{FS: fs, SegmentBytes: 1 << 20}.WithDefaults(), CallTimeout: time.Second,
			SaveTimeNote: func(logtime.Note) error { return nil },
		},
		Integrity:       integrity.Config{Journal: integrity.OpenJournal(nil, os.ErrNotExist, func([]byte) error { return nil }, nil), Interval: -1},
		Waiting:         func() string { return "the test has not started it" },
		ElectionTimeout: time.Second, SnapshotEntries: 8192, TrailingEntries: 4096,
	})
	if err := r.Open(); err != nil {
		t.Fatal(err)
	}
	return r, cancel
}

// startAlone starts a replica that is the only member of its group, in a synctest bubble. Call stop
// to close it.
func startAlone(t *testing.T) (r *Replica, stop func()) {
	t.Helper()
	r, cancel := openReplica(t)
	self := transport.Member{ID: transport.NewNodeID(), Addr: "n0:7302"}
	cluster := transport.NewClusterID()
	port := transport.New(transport.Config{Group: 1, Dial: memnet.New().Host("n0").Dial, Self: func() (transport.ClusterID, transport.Member) { return cluster, self }})
	r.Serve(port)
	port.Start()
	err := r.Start(Members{
		Self: self.ID, Initial: []transport.NodeID{self.ID}, Locate: func(transport.NodeID) string { return self.Addr },
		StoredIndex: func(transport.NodeID) uint64 { return 0 }, SetStoredIndex: func(transport.NodeID, uint64) {},
		Missing: func() string { return "" }, Name: func(id transport.NodeID) string { return string(id) }, Successors: func(transport.NodeID) []transport.NodeID { return nil },
		Unheard: func() string { return "" }, NotReady: func(context.Context) map[transport.NodeID]string { return nil },
		NeverVotes: func(transport.NodeID) bool { return false }, HasProfile: func(transport.NodeID) bool { return true },
		Position: func(transport.NodeID) (int, bool) { return 1, true }, IsRecoveryOf: func(string) bool { return false },
	})
	if err != nil {
		t.Fatal(err)
	}
	for r.Ready() != nil {
		time.Sleep(10 * time.Millisecond)
	}
	return r, func() {
		cancel()
		r.Stop(t.Context())
		if err := port.Close(); err != nil {
			t.Error(err)
		}
		if err := r.Close(); err != nil {
			t.Error(err)
		}
	}
}
