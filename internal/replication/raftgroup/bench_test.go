package raftgroup_test

import (
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/replication/batch"
	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/replication/raftgroup/snapshots"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/storage/wal"
	"github.com/quorate/quorate/internal/test/testkit"
)

// BenchmarkAdd measures Adds by concurrent callers, each one call at a time, through a batcher and
// three nodes in this process, over loopback TCP and real disks.
func BenchmarkAdd(b *testing.B) {
	nodes := startOnDisk(b, 3)
	lead := nodes[0]
	for _, err := lead.group.LeaderTerm(); err != nil; _, err = lead.group.LeaderTerm() {
		time.Sleep(10 * time.Millisecond)
		for _, n := range nodes {
			if n.group.IsLeader() {
				lead = n
			}
		}
	}
	began := time.Now()
	batcher := batch.New(&serialLog{replicate: func(calls []quorate.Call) ([]quorate.Reply, error) {
		stamp := logtime.Stamp{Time: logtime.Time(time.Since(began)), Term: lead.group.Status().Term}
		x, err := lead.machine.Execute(stamp, calls)
		if err != nil {
			b.Fatal(err)
		}
		return x.Replies, lead.group.Propose(x.Entry)
	}})
	b.Cleanup(batcher.Close)
	call, err := service.Call(Add{By: 1})
	if err != nil {
		b.Fatal(err)
	}
	for _, callers := range []int{1, 64, 256, 1024} {
		b.Run(fmt.Sprintf("callers=%d", callers), func(b *testing.B) {
			var left atomic.Int64
			left.Store(int64(b.N))
			var all sync.WaitGroup
			for range callers {
				all.Go(func() {
					for left.Add(-1) >= 0 {
						if r := batcher.Do(b.Context(), []quorate.Call{call}); r[0].Err != nil {
							b.Error(r[0].Err)
							return
						}
					}
				})
			}
			all.Wait()
			b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "calls/s")
		})
	}
}

func startOnDisk(b *testing.B, n int) []*node {
	b.Helper()
	var members []transport.Member
	var listeners []net.Listener
	for range n {
		l := testkit.Listen(b)
		listeners = append(listeners, l)
		members = append(members, transport.Member{ID: transport.NewNodeID(), Addr: l.Addr().String()})
	}
	var nodes []*node
	cluster := transport.NewClusterID()
	for i := range n {
		config := raftgroup.Config{
			Self: members[i].ID, Log: slog.New(slog.DiscardHandler), Failed: func(err error) { b.Error(err) },
			ElectionTimeout: electionTimeout, SnapshotEntries: 1 << 16, TrailingEntries: 1 << 14,
		}
		config.Locate = func(id transport.NodeID) string {
			return members[slices.IndexFunc(members, func(m transport.Member) bool { return m.ID == id })].Addr
		}
		if i == 0 {
			for _, m := range members {
				config.InitialMembers = append(config.InitialMembers, m.ID)
			}
		}
		nodes = append(nodes, startOne(b, cluster, listeners[i], members[i], config))
	}
	return nodes
}

func startOne(b *testing.B, cluster transport.ClusterID, l net.Listener, self transport.Member, config raftgroup.Config) *node {
	b.Helper()
	dir := b.TempDir()
	log, err := wal.Open(wal.Options{FS: vfs.Default, Dir: vfs.Default.PathJoin(dir, "wal"), Group: 1})
	if err != nil {
		b.Fatal(err)
	}
	state, err := snapshots.Open(snapshots.Options{FS: vfs.Default, Dir: dir, Group: 1, Log: config.Log, Failed: config.Failed})
	if err != nil {
		b.Fatal(err)
	}
	peers := transport.New(transport.Config{
		Listener: l, Group: 1, Self: func() (transport.ClusterID, transport.Member) { return cluster, self },
	})
	config.WAL, config.Snapshots, config.Machine = log, state, statemachine.New(statemachine.Config{Service: service, Store: state.State(), Limits: statemachine.DefaultLimits, Log: config.Log})
	config.RPC = raftgroup.NewRPC(peers)
	peers.Start()
	group, err := raftgroup.Start(config)
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() {
		group.Close()
		for _, close := range []func() error{peers.Close, config.Machine.Close, log.Close} {
			if err := close(); err != nil {
				b.Error(err)
			}
		}
	})
	return &node{group: group, machine: config.Machine}
}

// serialLog is a batch.Log with one entry in flight.
type serialLog struct {
	replicate func([]quorate.Call) ([]quorate.Reply, error)
	replies   []quorate.Reply
	err       error
}

func (l *serialLog) Window() (int, time.Duration)    { return 1, 0 }
func (l *serialLog) Accepted() bool                  { return false }
func (l *serialLog) Await() ([]quorate.Reply, error) { return l.replies, l.err }

func (l *serialLog) Submit(calls []quorate.Call, _ bool) (int, bool) {
	l.replies, l.err = l.replicate(calls)
	return len(l.replies), true
}
