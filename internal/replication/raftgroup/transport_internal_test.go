package raftgroup

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/internal/replication/raftgroup/wire"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/storage/stall"
	"github.com/quorate/quorate/internal/storage/wal"
)

// receiver is a raftTransport whose raft only counts RPCs.
type receiver struct {
	*raftTransport
	following atomic.Bool
	fast      atomic.Int64 // heartbeats passed to the heartbeat handler
	slow      atomic.Int64 // RPCs passed to the main goroutine
}

// State implements raftState, like the methods below.
func (r *receiver) State() raft.RaftState {
	if r.following.Load() {
		return raft.Follower
	}
	return raft.Candidate
}
func (r *receiver) CommitIndex() uint64 { return 0 }
func (r *receiver) LastIndex() uint64   { return 0 }
func (r *receiver) LeaderWithID() (raft.ServerAddress, raft.ServerID) {
	return "", ""
}

// GetConfiguration implements raftState.
func (r *receiver) GetConfiguration() raft.ConfigurationFuture { return noServers{} }

// noServers is an empty configuration.
type noServers struct{ raft.ConfigurationFuture }

// Configuration implements raft.ConfigurationFuture.
func (noServers) Configuration() raft.Configuration { return raft.Configuration{} }

func newTestTransport(stable *stableStore) *raftTransport {
	config := &Config{WAL: stable.log, ElectionTimeout: time.Second, SetStoredIndex: func(transport.NodeID, uint64) {}}
	return newTransport(config, stable, new(overwriteGuard), new(stall.Watchdog), &Configurations{contacts: make(map[transport.NodeID]time.Time)})
}

func newReceiver(t *testing.T, term uint64) *receiver {
	t.Helper()
	return newReceiverOn(t, term, vfs.NewMem())
}

func newReceiverOn(t *testing.T, term uint64, fs vfs.FS) *receiver {
	t.Helper()
	stable := stableOn(t, fs)
	mustSucceed(t, stable.SetUint64([]byte(keyTerm), term))
	r := &receiver{raftTransport: newTestTransport(stable)}
	r.following.Store(true)
	answer := func(rpc raft.RPC, count *atomic.Int64) {
		count.Add(1)
		rpc.Respond(&raft.AppendEntriesResponse{Term: term, Success: true}, nil)
	}
	r.SetHeartbeatHandler(func(rpc raft.RPC) { answer(rpc, &r.fast) })
	state := raftState(r)
	r.raft.Store(&state)
	go func() {
		for {
			select {
			case rpc := <-r.consumer:
				answer(rpc, &r.slow)
			case <-r.ctx.Done():
				return
			}
		}
	}()
	return r
}

// beat sends one heartbeat and waits for the response.
func (r *receiver) beat(t *testing.T, term uint64) {
	t.Helper()
	answered := make(chan error, 1)
	in := &incoming{
		ctx: t.Context(), header: sender, body: wire.EncodeAppend(&raft.AppendEntriesRequest{Term: term}, 0),
		reply: func(body []byte, err error) {
			answered <- errors.Join(err, wire.DecodeAppendResponse(body, new(raft.AppendEntriesResponse)))
		},
	}
	mustSucceed(t, r.handleHeartbeat(in), <-answered)
}

// The transport has no network, so anything that it tried to send would panic.
func TestTransport_SendsNothingAfterSteppingDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newReceiver(t, 5)
		defer r.Close()
		heartbeat := &raft.AppendEntriesRequest{Term: 5}
		entries := &raft.AppendEntriesRequest{Term: 5, PrevLogEntry: 1, PrevLogTerm: 5}
		_, pipelined := (&pipeline{transport: r.raftTransport}).AppendEntries(entries, nil)
		for _, err := range []error{r.AppendEntries("other", "", heartbeat, nil), r.AppendEntries("other", "", entries, nil), pipelined} {
			if !errors.Is(err, raft.ErrNotLeader) {
				t.Errorf("got %v, want %v", err, raft.ErrNotLeader)
			}
		}
	})
}

// This is H1: raft's heartbeat handler writes its state and term on the goroutine of the
// connection. It may run only where it has nothing to write.
func TestTransport_Heartbeat_Handler(t *testing.T) {
	for _, c := range []struct {
		name      string
		term      uint64
		following bool
		changing  bool
		fast      int64
	}{
		{"the term of a follower", 5, true, false, 1},
		{"a higher term", 6, true, false, 0},
		{"a lower term", 4, true, false, 0},
		{"a candidate", 5, false, false, 0},
		{"a candidate and a higher term", 6, false, false, 0},
		{"while the term changes", 5, true, true, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newReceiver(t, 5)
				r.following.Store(c.following)
				if c.changing {
					r.stable.changing.Lock()
					defer r.stable.changing.Unlock()
				}
				r.beat(t, c.term)
				if r.fast.Load() != c.fast || r.slow.Load() != 1-c.fast {
					t.Errorf("%d heartbeats passed to the handler, %d to raft", r.fast.Load(), r.slow.Load())
				}
				mustSucceed(t, r.Close())
			})
		})
	}
}

// A deposed leader may have entries that are not durable yet. The next leader must not count it
// among the nodes that have them.
func TestTransport_Append_WaitsUntilTheLogIsDurable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var syncs syncPause
		r := newReceiverOn(t, 5, errorfs.Wrap(vfs.NewMem(), &syncs))
		release := syncs.block()
		mustSucceed(t, r.stable.log.AppendAsync([]wal.Entry{{Index: 1, Term: 5}}))
		answered := false
		in := &incoming{
			ctx: t.Context(), header: sender,
			body:  wire.EncodeAppend(&raft.AppendEntriesRequest{Term: 5, PrevLogEntry: 1, PrevLogTerm: 5}, 0),
			reply: func(_ []byte, err error) { answered = err == nil },
		}
		mustSucceed(t, r.handleAppend(in))
		synctest.Wait()
		if r.slow.Load() != 1 || answered {
			t.Errorf("raft got %d appends; answered before the log was durable: %v", r.slow.Load(), answered)
		}
		release()
		synctest.Wait()
		if !answered {
			t.Error("no answer after the log was durable")
		}
		mustSucceed(t, r.Close())
	})
}

func TestTransport_Heartbeat_BeforeRaftRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newReceiver(t, 5)
		r.raft.Store(nil)
		r.beat(t, 5)
		if r.slow.Load() != 1 {
			t.Error("a heartbeat was passed to the handler before raft runs")
		}
		mustSucceed(t, r.Close())
	})
}

func TestTransport_Heartbeat_RefusesOtherAppends(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newReceiver(t, 5)
		body := wire.EncodeAppend(&raft.AppendEntriesRequest{Term: 5, PrevLogEntry: 3, LeaderCommitIndex: 3}, 0)
		if err := r.handleHeartbeat(&incoming{ctx: t.Context(), body: body}); err == nil {
			t.Error("the append was accepted")
		}
		if r.fast.Load()+r.slow.Load() != 0 {
			t.Error("the append was passed to raft")
		}
		mustSucceed(t, r.Close())
	})
}

// raft reads no response after the first refusal, and the goroutine that replicates may go on to
// send for a while. It must not block in the pipeline.
func TestPipeline_AppendEntries_AfterARefusal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newReceiver(t, 5)
		r.config.Locate = func(transport.NodeID) string { return "n2:7302" }
		r.config.RPC = &RPC{transport: transport.New(transport.Config{
			Self: func() (transport.ClusterID, transport.Member) { return transport.ClusterID{}, transport.Member{} },
			Dial: func(context.Context, string) (net.Conn, error) { return nil, errors.New("connection refused") },
		})}
		p, err := r.AppendEntriesPipeline("2", "")
		mustSucceed(t, err)
		for sent := 0; err == nil; sent++ {
			if sent == 1 {
				if refusal := <-p.Consumer(); refusal.Response().Success {
					t.Error("a node that does not listen accepted an append")
				}
			}
			_, err = p.AppendEntries(&raft.AppendEntriesRequest{Term: 5}, new(raft.AppendEntriesResponse))
		}
		mustSucceed(t, p.Close(), r.config.RPC.transport.Close(), r.Close())
	})
}

func TestTransport_Close_EndsCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tr := newTestTransport(stableOn(t, vfs.NewMem()))
		body := wire.EncodeVote(2, 1, 1, false)
		replied, refused := make(chan error, 1), make(chan error, 1)
		// raft accepts the first call and never responds. It does not accept the second.
		go func() { <-tr.consumer }()
		mustSucceed(t, tr.handleVote(&incoming{ctx: t.Context(), body: body, reply: func(_ []byte, err error) { replied <- err }}))
		mustSucceed(t, tr.handleVote(&incoming{ctx: t.Context(), body: body, reply: func(_ []byte, err error) { refused <- err }}))
		synctest.Wait()
		mustSucceed(t, tr.Close(), tr.Close())
		for _, answer := range []chan error{replied, refused} {
			if err := <-answer; !errors.Is(err, errNotRunning) {
				t.Errorf("the answer is %v", err)
			}
		}
		if err := tr.handleVote(&incoming{ctx: t.Context(), body: body}); !errors.Is(err, errNotRunning) {
			t.Errorf("a call after Close returned %v", err)
		}
	})
}

func TestTransport_Vote_ConnectionCloses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tr := newTestTransport(stableOn(t, vfs.NewMem()))
		gone, cancel := context.WithCancel(t.Context())
		cancel()
		replied := make(chan error, 1)
		mustSucceed(t, tr.handleVote(&incoming{ctx: gone, body: wire.EncodeVote(2, 1, 1, false), reply: func(_ []byte, err error) { replied <- err }}))
		if err := <-replied; !errors.Is(err, context.Canceled) {
			t.Errorf("the call returned %v", err)
		}
		mustSucceed(t, tr.Close())
	})
}
