package peers

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/cluster/datadir"
	"github.com/quorate/quorate/internal/cluster/peerinfo"
	"github.com/quorate/quorate/internal/replication/transport"
)

// Stored(v0.1.0): this file chooses the state with which a migrated cluster of that release continues.

// Package migrate converts the directory of each member of a cluster of release v0.1.0 separately, and applies
// the whole old log, committed or not. So the members start with different, provisional states. Before they
// take part in raft, they choose one:
//
//	support  a member that sees a majority supports the member with the newest old log among those that
//	         support nobody yet. If that member supports another one later, its supporters follow
//	win      a member that supports nobody, and is a majority with its supporters, supports itself
//	adopt    it turns its state into the first snapshot of the group (snapshots/stored_v010.go), and starts raft
//	follow   the others start raft when they hear of that snapshot. They have no configuration, so they vote
//	         but never campaign, until the snapshot replaces their state
//
// Each step is durable before another node hears of it. Support only moves on to a newer log, and never away
// from a winner, so there is one winner. Its log is the newest of a majority, and so has every acknowledged
// write (section 5.4.1 of the Raft paper). The cluster depends on the winner until a majority has its state.
// If it is lost before, a person starts a recovery (recovery.go). That cannot make the choice in every case: it
// waits for all survivors, and then serves with one voter.

// stateElection is that protocol on one member.
type stateElection struct {
	*exchange
}

// chooseState returns when this migrated node may take part in raft.
func (s *stateElection) chooseState(ctx context.Context) error {
	defer s.presence.await("")
	ticker := time.NewTicker(askInterval)
	defer ticker.Stop()
	for round := 1; ; round++ {
		own := s.info()
		if own.HasChosenState() {
			return s.dir.Update(func(id *datadir.Identity) { id.Choice = nil })
		}
		if own.Choice.Supports == own.Node {
			s.config.Log.Info("the migrated cluster continues with the state of this node", "term", own.Choice.Term, "index", own.Choice.Index)
			if err := s.replica.Data().AdoptState(own.First); err != nil {
				return err
			}
			continue
		}
		answers := s.askAll(ctx, s.addresses())
		if err := ctx.Err(); err != nil {
			return err
		}
		var infos []peerinfo.Info
		for _, a := range answers {
			if a.Cluster == own.Cluster {
				infos = append(infos, a.Info)
			}
		}
		if slices.ContainsFunc(infos, func(info peerinfo.Info) bool { return info.HasChosenState() }) {
			s.config.Log.Info("the migrated cluster continues with the state of another member, which replaces the state of this node")
			return nil
		}
		if next := nextSupport(own, infos); next != own.Choice.Supports {
			err := s.dir.Update(func(id *datadir.Identity) {
				id.Choice = &datadir.StateChoice{Term: own.Choice.Term, Index: own.Choice.Index, Supports: next}
			})
			if err != nil {
				return err
			}
			continue
		}
		missing := s.describeAwaited(own.Choice, answers)
		s.presence.await(missing)
		if round%warnRounds == 0 {
			s.config.Log.Warn("waiting for the migrated cluster", "missing", missing)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-ticker.C:
		}
	}
}

// describeAwaited says what a migrated node waits for, given some answers.
func (s *stateElection) describeAwaited(own *datadir.StateChoice, answers []peerinfo.Answer) string {
	missing := []string{"a majority of the members must be migrated from Quorate release v0.1.0 and running"}
	if own.Supports != "" {
		missing[0] = "the member " + s.describe(own.Supports) + " has the newest log from Quorate release v0.1.0, and must be running; if it is lost, run recover"
	}
	for _, a := range answers {
		if a.Err != nil {
			missing = append(missing, a.DescribeError())
		}
	}
	return strings.Join(missing, "; ")
}

// nextSupport returns the member that this node supports after it has heard from other nodes of its cluster.
func nextSupport(own peerinfo.Info, infos []peerinfo.Info) transport.NodeID {
	members := map[transport.NodeID]peerinfo.Info{own.Node: own}
	for _, info := range infos {
		if info.Choice != nil && info.Node != own.Node && slices.Contains(own.First, info.Node) {
			members[info.Node] = info
		}
	}
	if supported := own.Choice.Supports; supported != "" {
		if info, answers := members[supported]; answers {
			return cmp.Or(info.Choice.Supports, supported)
		}
		return supported
	}
	newest, votes := own, 1
	for _, info := range members {
		switch {
		case info.Choice.Supports == own.Node:
			votes++
		case info.Choice.Supports == "" && info.NewerThan(&newest):
			newest = info
		}
	}
	switch majority := len(own.First)/2 + 1; {
	case votes >= majority:
		return own.Node
	case len(members) >= majority && newest.Node != own.Node:
		return newest.Node
	}
	return ""
}
