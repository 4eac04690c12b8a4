package raftgroup_test

import (
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/storage/wal"
)

// failOn fails operations on the log once it is armed.
type failOn struct {
	armed atomic.Bool
	kinds []errorfs.OpKind
}

func (f *failOn) maybe(op errorfs.Op) error {
	if !f.armed.Load() || !strings.Contains(op.Path, "wal") {
		return nil
	}
	for _, kind := range f.kinds {
		if op.Kind == kind {
			return errorfs.ErrInjected
		}
	}
	return nil
}

var writes = []errorfs.OpKind{errorfs.OpFileWriteAt, errorfs.OpFileSyncData, errorfs.OpFileSync, errorfs.OpFileWrite}

// restartWith restarts a node on a disk that f may break, and waits until it leads, if leading is
// set.
func (c *cluster) restartWith(i int, leading bool, f *failOn) {
	c.t.Helper()
	c.stop(i)
	c.nodes[i].fault = f.maybe
	c.start(i)
	for leading && c.leader() != i {
		lead := c.leader()
		c.nodes[lead].group.TransferLeadership(c.t.Context(), "")
	}
	c.converge(-1)
}

// slowSync delays every sync of a log.
func slowSync(takes time.Duration) errorfs.InjectorFunc {
	return func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileSyncData && strings.Contains(op.Path, "wal") {
			time.Sleep(takes)
		}
		return nil
	}
}

// slowAppends delays every sync of log entries once it is armed. It does not delay votes.
type slowAppends struct {
	armed atomic.Bool
	takes time.Duration
}

func (s *slowAppends) maybe(op errorfs.Op) error {
	if s.armed.Load() && op.Kind == errorfs.OpFileSyncData && strings.Contains(op.Path, "wal") && !strings.HasSuffix(op.Path, "vote") {
		time.Sleep(s.takes)
	}
	return nil
}

// failingAppends fails every write of log entries once it is armed. Votes and the log's marker can be written.
type failingAppends struct{ armed atomic.Bool }

func (f *failingAppends) maybe(op errorfs.Op) error {
	if f.armed.Load() && op.Kind == errorfs.OpFileWriteAt && strings.HasSuffix(op.Path, ".wal") {
		return errorfs.ErrInjected
	}
	return nil
}

// This is H10 (hashicorp/raft issues 612 and 614).
//
// A leader that cannot write to its log steps down and campaigns again. Its log is as long as the
// others', so it may win every election. A follower goes on with a memory that does not match its
// disk. Here, the first failed write stops the node, so that the others elect one whose disk works.
func TestGroup_FailedDisk_IsNotElectedAgain(t *testing.T) {
	const broken = 0 // its election timeout is the shortest
	inClusterOf(t, 3, withLongTimeout(1, 2), func(t *testing.T, c *cluster) {
		f := &failingAppends{}
		c.stop(broken)
		c.nodes[broken].fault = f.maybe
		c.start(broken)
		c.lead(broken)
		sum := c.mustAdd(broken, 10)
		c.converge(10)
		f.armed.Store(true)
		_, err := c.add(broken)
		mustBeUnavailable(t, err, true)
		c.until("the node with the failed disk stops", func() bool { return c.nodes[broken].group.Err() != nil })
		if got := c.mustAdd(c.leader(broken), 5); got < sum+5 || got > sum+6 {
			t.Errorf("the sum is %d, want %d and five more", got, sum)
		}
		if c.nodes[broken].group.IsLeader() {
			t.Error("the node with the failed disk leads")
		}
	})
}

func TestGroup_FailedDisk_Write(t *testing.T) {
	for _, leading := range []bool{true, false} {
		t.Run(map[bool]string{true: "leader", false: "follower"}[leading], func(t *testing.T) {
			inCluster(t, 3, func(t *testing.T, c *cluster) {
				lead := c.leader()
				sum := c.mustAdd(lead, 10)
				broken := lead
				if !leading {
					broken = (lead + 1) % 3
				}
				f := &failOn{kinds: writes}
				c.restartWith(broken, leading, f)
				f.armed.Store(true)
				if leading {
					_, err := c.add(broken)
					mustBeUnavailable(t, err, true)
				} else {
					sum = c.mustAdd(c.leader(broken), 1)
				}
				if err := <-c.nodes[broken].failed; !errors.Is(err, errorfs.ErrInjected) {
					t.Errorf("the node failed with %v", err)
				}
				if err := c.nodes[broken].group.Err(); !errors.Is(err, errorfs.ErrInjected) {
					t.Errorf("Err is %v", err)
				}
				_, err := c.add(broken)
				mustBeUnavailable(t, err, false)
				if _, err := c.nodes[broken].group.LeaderTerm(); err == nil {
					t.Error("the node is ready to serve reads")
				}
				after := c.mustAdd(c.leader(broken), 5)
				if after < sum+5 || after > sum+6 {
					t.Errorf("the sum is %d, want %d and five more", after, sum)
				}
				c.stop(broken)
				c.nodes[broken].fault = nil
				c.start(broken)
				c.converge(after)
			})
		})
	}
}

// The disk of a leader fails while raft reads old entries for a slow follower. raft must shut down
// all the same.
func TestGroup_FailedDisk_Read(t *testing.T) {
	inClusterOf(t, 3, func(_ int, _ *raftgroup.Config, w *wal.Options) { w.CacheBytes = 1 }, func(t *testing.T, c *cluster) {
		f := &failOn{kinds: []errorfs.OpKind{errorfs.OpFileReadAt, errorfs.OpFileRead}}
		c.restartWith(0, true, f)
		sum := c.mustAdd(0, 5)
		f.armed.Store(true)
		lastBefore := c.nodes[0].group.LastLogged()
		_, writeErr := c.add(0)
		if failure := <-c.nodes[0].failed; !errors.Is(failure, errorfs.ErrInjected) {
			t.Errorf("the node failed with %v; the write returned %v", failure, writeErr)
		}
		// The read may fail before the write is proposed, before it commits, or afterwards. Only a write
		// that has reached the log may be applied, and its error must then leave the outcome open.
		logged := c.nodes[0].group.LastLogged() > lastBefore
		least, most := sum, sum
		switch {
		case writeErr == nil:
			least, most = sum+1, sum+1
		case logged:
			mustBeUnavailable(t, writeErr, true)
			most = sum + 1
		case quorate.CodeOf(writeErr) != quorate.CodeUnavailable: // either outcome is true: the failed log may have refused it
			t.Errorf("the write returned %v, want unavailable", writeErr)
		}
		c.stop(0)
		if got := c.mustAdd(c.leader(), 5) - 5; got < least || got > most {
			t.Errorf("the write returned %v and left the sum %d, want %d to %d", writeErr, got, least, most)
		}
	})
}

// syncBlocker blocks the syncs of a log.
type syncBlocker struct {
	mu   sync.Mutex
	held chan error // nil while syncs are not blocked; a value is the result of a blocked sync
}

func (b *syncBlocker) String() string { return "syncBlocker" }

// MaybeError implements errorfs.Injector.
func (b *syncBlocker) MaybeError(op errorfs.Op) error {
	b.mu.Lock()
	held := b.held
	b.mu.Unlock()
	if held == nil || op.Kind != errorfs.OpFileSyncData {
		return nil
	}
	return <-held
}

// block blocks every sync until release is called. release lets the blocked syncs continue, or fail
// with an error.
func (b *syncBlocker) block() (release func(error)) {
	held := make(chan error, 1)
	b.mu.Lock()
	b.held = held
	b.mu.Unlock()
	return func(err error) {
		b.mu.Lock()
		b.held = nil
		b.mu.Unlock()
		if err != nil {
			held <- err
		}
		close(held)
	}
}
