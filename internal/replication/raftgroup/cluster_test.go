package raftgroup_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/replication/raftgroup/snapshots"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/internal/storage/wal"
	"github.com/quorate/quorate/internal/test/memnet"
)

// Add is the only command of the test service. It adds to its counter and returns the sum.
type Add struct{ By int64 }

// Apply implements quorate.Command.
func (a Add) Apply(tx *quorate.Tx) (int64, error) {
	return sums.Add(tx, "sum", a.By), nil
}

var sums = quorate.NewCounters[string]("sums")

var service = quorate.Define("sums", sums, quorate.Write[Add]("ADD", ""))

// electionTimeout is the election timeout of all clusters, see also longTimeout.
const electionTimeout = time.Second

// cluster is a group of nodes in one synctest bubble, with a network and disks in memory.
type cluster struct {
	t     *testing.T
	id    transport.ClusterID
	net   *memnet.Network
	nodes []*node
	// stamps is how many entries were made.
	stamps atomic.Int64
	// change alters what a node is started with.
	change func(i int, c *raftgroup.Config, w *wal.Options)
}

// node is one member of a cluster.
type node struct {
	disk *vfs.MemFS
	// fault, if set, is asked before each I/O.
	fault errorfs.InjectorFunc

	transport *transport.Transport
	log       *wal.Log
	machine   *statemachine.Machine
	// executing guards that one goroutine at a time executes.
	executing sync.Mutex
	group     *raftgroup.Group // nil while the node is stopped
	failed    chan error
	logged    *logRecorder
}

// logRecorder keeps the log lines of a node from level info on.
type logRecorder struct {
	mu    sync.Mutex
	lines []string
}

func (d *logRecorder) Enabled(_ context.Context, level slog.Level) bool {
	return level >= slog.LevelInfo
}
func (d *logRecorder) WithAttrs([]slog.Attr) slog.Handler { return d }
func (d *logRecorder) WithGroup(string) slog.Handler      { return d }
func (d *logRecorder) Handle(_ context.Context, r slog.Record) error {
	line := r.Message
	r.Attrs(func(a slog.Attr) bool { line += " " + a.String(); return true })
	d.mu.Lock()
	defer d.mu.Unlock()
	d.lines = append(d.lines, line)
	return nil
}

// count returns how many lines contain text.
func (d *logRecorder) count(text string) (n int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, line := range d.lines {
		if strings.Contains(line, text) {
			n++
		}
	}
	return n
}

// inCluster runs f on virtual time with a cluster of n nodes that has a leader. All goroutines must
// have ended when f returns.
func inCluster(t *testing.T, n int, f func(t *testing.T, c *cluster)) {
	t.Helper()
	inClusterOf(t, n, nil, f)
}

// inClusterOf is inCluster with changes to the configuration of the nodes.
func inClusterOf(t *testing.T, n int, change func(int, *raftgroup.Config, *wal.Options), f func(t *testing.T, c *cluster)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{t: t, id: transport.NewClusterID(), net: memnet.New(), change: change}
		for range n {
			c.nodes = append(c.nodes, &node{disk: vfs.NewCrashableMem(), logged: &logRecorder{}})
		}
		for i := range n {
			c.start(i)
		}
		defer c.close()
		c.leader()
		f(t, c)
	})
}

func (c *cluster) close() {
	for i := range c.nodes {
		c.stop(i)
	}
}

func host(i int) string { return fmt.Sprint("n", i) }

func member(i int) transport.Member {
	return transport.Member{ID: transport.NodeID(fmt.Sprintf("%016x", i+1)), Addr: host(i) + ":7302"}
}

// locate returns the address of a member.
func locate(id transport.NodeID) string {
	for i := range 9 {
		if m := member(i); m.ID == id {
			return m.Addr
		}
	}
	return ""
}

func (c *cluster) start(i int) {
	c.t.Helper()
	n := c.nodes[i]
	disk := vfs.FS(n.disk)
	if n.fault != nil {
		disk = errorfs.Wrap(disk, n.fault)
	}
	log := slog.New(n.logged)
	n.failed = make(chan error, 10)
	failed := func(err error) {
		select {
		case n.failed <- err:
		default:
		}
	}
	walOptions := wal.Options{FS: disk, Dir: "data/wal", Group: 1, SegmentBytes: 64 << 10}
	config := raftgroup.Config{
		Self: member(i).ID, Locate: locate, Log: log, Failed: failed, ElectionTimeout: electionTimeout,
		SnapshotEntries: 1 << 20, TrailingEntries: 1 << 20,
	}
	if i == 0 {
		for j := range c.nodes {
			config.InitialMembers = append(config.InitialMembers, member(j).ID)
		}
	}
	if c.change != nil {
		c.change(i, &config, &walOptions)
	}
	var err error
	if n.log, err = wal.Open(walOptions); err != nil {
		c.t.Fatalf("node %d: %v", i, err)
	}
	config.WAL = n.log
	config.Snapshots, err = snapshots.Open(snapshots.Options{FS: disk, Dir: "data", Group: 1, Log: log, Failed: failed})
	if err != nil {
		c.t.Fatalf("node %d: %v", i, err)
	}
	n.machine = statemachine.New(statemachine.Config{Service: service, Store: config.Snapshots.State(), Limits: statemachine.DefaultLimits, Log: log})
	config.Machine = n.machine
	listener, err := c.net.Listen(member(i).Addr)
	if err != nil {
		c.t.Fatalf("node %d: %v", i, err)
	}
	n.transport = transport.New(transport.Config{
		Listener: listener, Dial: c.net.Host(host(i)).Dial, Group: 1,
		Self: func() (transport.ClusterID, transport.Member) { return c.id, member(i) },
	})
	config.RPC = raftgroup.NewRPC(n.transport)
	n.transport.Start()
	if n.group, err = raftgroup.Start(config); err != nil {
		c.t.Fatalf("node %d: %v", i, err)
	}
}

// stop closes a node.
func (c *cluster) stop(i int) {
	n := c.nodes[i]
	if n.group == nil {
		return
	}
	n.group.Close()
	n.group = nil
	if err := errors.Join(n.transport.Close(), n.machine.Close()); err != nil {
		c.t.Errorf("node %d: %v", i, err)
	}
	if err := n.log.Close(); err != nil && n.log.Err() == nil {
		c.t.Errorf("node %d: %v", i, err)
	}
}

// crash stops a node like a power failure: of the data that was not synced, some is lost.
func (c *cluster) crash(i int, rng *rand.Rand) {
	n := c.nodes[i]
	after := n.disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 50, RNG: rng})
	c.stop(i)
	n.disk = after
}

// cut disconnects a node from all others, heal connects it again.
func (c *cluster) cut(i int)  { c.eachLink(i, c.net.Cut) }
func (c *cluster) heal(i int) { c.eachLink(i, c.net.Heal) }

func (c *cluster) eachLink(i int, f func(a, b string)) {
	for j := range c.nodes {
		if j != i {
			f(host(i), host(j))
		}
	}
}

// until waits for a condition.
func (c *cluster) until(what string, holds func() bool) {
	c.t.Helper()
	for deadline := time.Now().Add(5 * time.Minute); !holds(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			c.t.Fatalf("%s: not within five minutes\n%s", what, c.status())
		}
	}
}

func (c *cluster) status() string {
	var all strings.Builder
	for i, n := range c.nodes {
		if n.group != nil {
			fmt.Fprintf(&all, "node %d: %+v, state %+v, log %d to %d, %v\n", i, n.group.Status(), n.machine.Meta(),
				n.log.FirstIndex(), n.log.LastIndex(), n.group.Err())
		}
	}
	return all.String()
}

// leader waits until a node leads and is ready to serve, and returns it. It does not count the node
// that is given.
func (c *cluster) leader(except ...int) int {
	c.t.Helper()
	leader := -1
	c.until("a leader", func() bool {
		for i, n := range c.nodes {
			if n.group == nil || len(except) > 0 && except[0] == i {
				continue
			}
			if _, err := n.group.LeaderTerm(); err == nil {
				leader = i
				return true
			}
		}
		return false
	})
	return leader
}

// execute executes an Add on a node. No two entries have the same bytes.
func (c *cluster) execute(n *node, group *raftgroup.Group) (*statemachine.Execution, error) {
	n.executing.Lock()
	defer n.executing.Unlock()
	call, err := service.Call(Add{By: 1})
	if err != nil {
		return nil, err
	}
	return n.machine.Execute(logtime.Stamp{Time: logtime.Time(c.stamps.Add(1)), Term: group.Status().Term}, []quorate.Call{call})
}

// add adds one on a node. Unlike in production, concurrent calls execute concurrently: of the
// entries that were executed on the same state, the first one is merged, and the others are
// executed again.
func (c *cluster) add(i int) (int64, error) { return c.addOn(c.nodes[i], c.nodes[i].group) }

// addOn is add on a group that may be closing.
func (c *cluster) addOn(n *node, group *raftgroup.Group) (int64, error) {
	for {
		x, err := c.execute(n, group)
		if err != nil {
			return 0, err
		}
		if err = group.Propose(x.Entry); err == nil {
			return x.Replies[0].Value.Int(), nil
		}
		if !strings.Contains(err.Error(), "another leader wrote") {
			return 0, err
		}
	}
}

// mustAdd adds one n times on a node and returns the sum.
func (c *cluster) mustAdd(i int, n int) (sum int64) {
	c.t.Helper()
	for range n {
		var err error
		if sum, err = c.add(i); err != nil {
			c.t.Fatalf("add on node %d: %v\n%s", i, err, c.status())
		}
	}
	return sum
}

// flipBit damages data in memory. Like faulty hardware it takes no lock, so it is hidden from the race detector.
//
//go:norace
func flipBit(data []byte) { data[len(data)-1] ^= 1 }

// converge waits until all running nodes have applied the same entries. It checks that their states
// are equal and that the counter is at sum, unless sum is negative.
func (c *cluster) converge(sum int64) storage.Meta {
	c.t.Helper()
	var metas []storage.Meta
	c.until("the same state everywhere", func() bool {
		metas = metas[:0]
		lead := c.leader()
		commit := c.nodes[lead].group.Status().CommitIndex
		for _, n := range c.nodes {
			if n.group != nil {
				metas = append(metas, n.machine.Meta())
				if s := n.group.Status(); s.CommitIndex != commit || s.Unapplied > 0 || s.LastIndex != commit {
					return false
				}
			}
		}
		for _, m := range metas[1:] {
			if m.Index != metas[0].Index {
				return false
			}
		}
		return true
	})
	for i, n := range c.nodes {
		if n.group == nil {
			continue
		}
		if got := n.machine.Meta(); got != metas[0] {
			c.t.Fatalf("the states differ: %+v and %+v\n%s", got, metas[0], c.status())
		}
		if got := total(c.t, n.machine); sum >= 0 && got != sum {
			c.t.Fatalf("the counter of node %d is %d, want %d", i, got, sum)
		}
	}
	return metas[0]
}

// lead makes a node the leader and waits until all nodes have the same state.
func (c *cluster) lead(i int) {
	c.t.Helper()
	c.transferTo(i)
	c.converge(-1)
}

// transferTo makes a node the leader.
func (c *cluster) transferTo(i int) {
	c.t.Helper()
	c.until("the chosen node leads", func() bool {
		lead := c.leader()
		if lead != i {
			c.nodes[lead].group.TransferLeadership(c.t.Context(), member(i).ID)
			time.Sleep(electionTimeout)
		}
		return lead == i
	})
}

// sameLogs checks that two nodes never have different entries at the same index.
func (c *cluster) sameLogs() {
	c.t.Helper()
	held := make(map[uint64]wal.Entry)
	for i, n := range c.nodes {
		if n.group == nil || n.log.LastIndex() == 0 {
			continue
		}
		for index := n.log.FirstIndex(); index <= n.log.LastIndex(); index++ {
			e, err := n.log.Entry(index)
			if err != nil {
				c.t.Fatalf("node %d: %v", i, err)
			}
			if other, ok := held[index]; ok && (other.Term != e.Term || other.Kind != e.Kind || !bytes.Equal(other.Data, e.Data)) {
				c.t.Errorf("entry %d of node %d has term %d and %d bytes; on another node it has term %d and %d bytes",
					index, i, e.Term, len(e.Data), other.Term, len(other.Data))
			}
			held[index] = e
		}
	}
}

// total returns the value of the counter.
func total(t testing.TB, m *statemachine.Machine) int64 {
	t.Helper()
	view := m.View()
	defer view.Release()
	sum, _ := sums.Get(bridge.NewView(service, view, core.ApplyContext{}), "sum")
	return sum
}

// mustBeUnavailable checks code and outcome of an error of Propose.
func mustBeUnavailable(t testing.TB, err error, unknown bool) {
	t.Helper()
	if e, ok := errors.AsType[*quorate.Error](err); !ok || e.Code != quorate.CodeUnavailable || e.OutcomeUnknown != unknown {
		t.Errorf("the answer is %v, want unavailable and %s", err, retry.Outcome(unknown))
	}
}

// proposals counts the outcomes of concurrent Adds.
type proposals struct {
	sent                         sync.WaitGroup
	applied, notApplied, unknown atomic.Int64
}

func (p *proposals) send(c *cluster, i int, count int) {
	for range count {
		p.sent.Go(func() { p.count(c.add(i)) })
	}
}

func (p *proposals) count(_ int64, err error) {
	switch {
	case err == nil:
		p.applied.Add(1)
	case quorate.OutcomeUnknown(err):
		p.unknown.Add(1)
	default:
		p.notApplied.Add(1)
	}
}

func (p *proposals) String() string {
	return fmt.Sprintf("%d applied, %d not applied, %d unknown", p.applied.Load(), p.notApplied.Load(), p.unknown.Load())
}

// longTimeout is the election timeout of a leader that is to keep its leadership for a while after
// it was disconnected: raft steps down after half of it. The tests must hold for any value, because
// a leader that is paused keeps its leadership for as long as the pause.
const longTimeout = 20 * electionTimeout

// withLongTimeout sets longTimeout on some nodes.
func withLongTimeout(nodes ...int) func(int, *raftgroup.Config, *wal.Options) {
	return func(i int, config *raftgroup.Config, _ *wal.Options) {
		if slices.Contains(nodes, i) {
			config.ElectionTimeout = longTimeout
		}
	}
}

// closeIdleConnections waits until all unused connections are closed.
func (c *cluster) closeIdleConnections() {
	c.t.Helper()
	time.Sleep(3 * time.Minute)
	c.leader()
}

// rejoin connects a node again, without the messages that were sent to it meanwhile.
func (c *cluster) rejoin(i int) {
	time.Sleep(5 * time.Second) // longer than the timeout of a dial
	c.eachLink(i, c.net.Break)
	c.heal(i)
}

// impersonate returns a transport that sends messages in the name of a stopped node, as if they had
// been delayed.
func (c *cluster) impersonate(i int) *transport.Transport {
	t := transport.New(transport.Config{
		Dial: c.net.Host(host(i)).Dial, Group: 1,
		Self: func() (transport.ClusterID, transport.Member) { return c.id, member(i) },
	})
	t.Start()
	return t
}
