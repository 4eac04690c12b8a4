package raftgroup

import (
	"context"
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/internal/base/backoff"
	"github.com/quorate/quorate/internal/replication/raftgroup/snapshots"
	"github.com/quorate/quorate/internal/replication/raftgroup/wire"
	"github.com/quorate/quorate/internal/replication/transport"
)

// bootstrap forms a new cluster: it writes the configuration with the initial members as the first entry
// of the log. All of the members write the same entry. After a crash it completes what is missing.
func bootstrap(config *Config, stable *stableStore) error {
	if len(config.InitialMembers) == 0 {
		return nil
	}
	snapshot, snapshotTerm := config.Snapshots.Last()
	if err := snapshots.MatchLog(config.WAL, snapshot, snapshotTerm); err != nil {
		return err
	}
	if max(config.WAL.LastIndex(), snapshot) > 0 {
		return nil
	}
	if term := config.WAL.Vote().Term; term > 1 { // it is 1 after a crash between the term and the entry
		return fmt.Errorf("this node has taken part in term %d, but its log is empty: put back the newest copy of the whole data directory", term)
	}
	var configuration raft.Configuration
	for i, id := range config.InitialMembers {
		server := raft.Server{Suffrage: raft.Voter, ID: raft.ServerID(id), Address: wire.AddressOf(id)}
		if i >= 3 && i%2 == 1 && i == len(config.InitialMembers)-1 {
			server.Suffrage = raft.Nonvoter // a fourth voter would make writes slower and nothing safer
		}
		configuration.Servers = append(configuration.Servers, server)
	}
	if err := stable.setTerm(1); err != nil {
		return fmt.Errorf("bootstrap: %w", err)
	}
	entry := &raft.Log{Index: 1, Term: 1, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(configuration)}
	store := logStore{log: config.WAL, async: func() bool { return false }}
	if err := store.StoreLog(entry); err != nil {
		return fmt.Errorf("bootstrap: %w", err)
	}
	return nil
}

// electFirstLeader starts the first election of a new cluster as soon as all voters run raft. There is no leader yet to
// wait for. Only the first of the initial members calls it, so the votes are not split.
func (t *raftTransport) electFirstLeader(voters []transport.Member) {
	ctx, cancel := context.WithTimeout(t.ctx, t.config.ElectionTimeout)
	defer cancel()
	for _, voter := range voters {
		for !t.runsRaft(ctx, voter) {
			if !backoff.Sleep(ctx, t.config.ElectionTimeout/100) {
				return // raft's own timers take over
			}
		}
	}
	t.election.expireTimer()
}

func (t *raftTransport) runsRaft(ctx context.Context, member transport.Member) bool {
	_, err := t.call(ctx, raft.ServerID(member.ID), transport.Control, transport.MethodCompare, wire.Encode(8).U64(1).Body)
	return err == nil
}
