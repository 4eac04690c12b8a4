package bare

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"time"

	"github.com/hashicorp/raft"
)

// Raft is a node whose writes pass through hashicorp/raft, and through nothing else. A service on that library can hardly do less.
// It has no state, checksums, notices of commits or heartbeats, and each goroutine that raft does not start serves a connection.
type Raft struct {
	raft      *raft.Raft
	transport *transport
	log       Log
}

// StartRaft starts the node with an ID from 0 to 2. Node 0 gets the connections to the two others, and leads when StartRaft returns.
func StartRaft(id int, followers []net.Conn, log Log) (*Raft, error) {
	var members raft.Configuration
	for i := range 3 {
		name := strconv.Itoa(i)
		members.Servers = append(members.Servers, raft.Server{ID: raft.ServerID(name), Address: raft.ServerAddress(name)})
	}
	config := raft.DefaultConfig()
	config.LocalID, config.LogOutput, config.NoLegacyTelemetry = members.Servers[id].ID, io.Discard, true
	config.SnapshotInterval, config.CommitTimeout, config.BatchApplyCh = time.Hour, time.Hour, true
	memory := raft.NewInmemStore()
	var store raft.LogStore = memory // Serve syncs for the leader
	if id != 0 {
		config.HeartbeatTimeout, config.ElectionTimeout = time.Hour, time.Hour
		store = syncedStore{memory, log}
	}
	r := &Raft{transport: newTransport(members.Servers[id].Address, followers), log: log}
	snapshots := raft.NewDiscardSnapshotStore()
	err := raft.BootstrapCluster(config, memory, memory, snapshots, r.transport, members)
	if err == nil {
		r.raft, err = raft.NewRaft(config, noState{}, store, memory, snapshots, r.transport)
	}
	if err != nil {
		return nil, err
	}
	if id == 0 {
		<-r.raft.LeaderCh()
	}
	return r, nil
}

// Close ends the node, and closes the connections to its followers.
func (r *Raft) Close() error {
	defer r.transport.close()
	return r.raft.Shutdown().Error()
}

// Serve answers the writes of a caller until it closes its connection. It syncs each write while raft replicates it.
func (r *Raft) Serve(caller io.ReadWriter) error {
	for {
		m, err := make(Message, headBytes).next(caller) // raft keeps the memory
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return fmt.Errorf("read a request: %w", err)
		}
		applied := r.raft.Apply(m, 0)
		if err := errors.Join(r.log.Append(m), applied.Error()); err != nil {
			return err
		}
		if _, err := caller.Write(m.head()); err != nil {
			return err
		}
	}
}

// Follow passes the appends of a leader to raft until its connection ends.
func (r *Raft) Follow(leader io.ReadWriter) error {
	appends, answers := bufio.NewReader(leader), make(chan raft.RPCResponse, 1)
	for {
		request, err := readAppend(appends)
		if err != nil {
			return err
		}
		r.transport.incoming <- raft.RPC{Command: request, RespChan: answers}
		got := <-answers
		if got.Error != nil {
			return got.Error
		}
		if err := writeAnswer(leader, got.Response.(*raft.AppendEntriesResponse)); err != nil {
			return err
		}
	}
}

// syncedStore keeps the entries of a follower in memory, and syncs the commands of each append once.
type syncedStore struct {
	*raft.InmemStore
	log Log
}

func (s syncedStore) StoreLogs(entries []*raft.Log) error {
	var record []byte
	for _, entry := range entries {
		record = append(record, entry.Data...)
	}
	if len(record) > 0 {
		if err := s.log.Append(record); err != nil {
			return err
		}
	}
	return s.InmemStore.StoreLogs(entries)
}

// noState is a raft.FSM that does nothing.
type noState struct{}

func (noState) Apply(*raft.Log) any                 { return nil }
func (noState) Snapshot() (raft.FSMSnapshot, error) { return nil, errors.ErrUnsupported }
func (noState) Restore(io.ReadCloser) error         { return errors.ErrUnsupported }
