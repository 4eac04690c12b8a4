package peers

import (
	"context"
	"fmt"
	"slices"

	"github.com/quorate/quorate/internal/base/level"
	"github.com/quorate/quorate/internal/cluster/peerinfo"
	"github.com/quorate/quorate/internal/replication/transport"
)

// This file keeps a node apart from members of a release before v0.6.0. clusterpolicy/release.go has the rules.

// checkOwnCluster returns an error if this member must not start beside the other members.
func (e *exchange) checkOwnCluster(ctx context.Context) error {
	if e.dir.Level() >= level.WrittenMin {
		return nil
	}
	answers := e.askAll(ctx, e.addresses())
	return e.node().CheckReleases(e.dir.Identity().Cluster, answers).Err
}

// checkClusterOf returns an error if this node must not ask to join the cluster of another node. It asks all members,
// because Config.Join may name only those that are upgraded.
func (e *exchange) checkClusterOf(ctx context.Context, in *peerinfo.Info) error {
	if in.Level >= level.WrittenMin {
		return nil
	}
	addrs := []string{in.Peer}
	for _, p := range in.Profiles {
		addrs = append(addrs, p.Peer)
	}
	answers := e.askAll(ctx, addrs)
	if err := e.node().CheckReleases(in.Cluster, answers).Err; err != nil {
		return err
	}
	if in.Leader != "" && !slices.ContainsFunc(answers, func(a peerinfo.Answer) bool { return a.Node == in.Leader }) {
		return fmt.Errorf("the leader %s does not answer", in.ProfileOf(in.Leader).Describe())
	}
	return nil
}

// admits is transport.Config.Admits. At level.WrittenMin it admits an older member too, which has to receive the entry
// that it cannot read in order to stop.
func (r *Roster) admits(member transport.NodeID, start uint64) bool {
	playsOlderRelease := r.dir.LevelMax < level.WrittenMin // only in tests
	return r.dir.Level() >= level.WrittenMin || playsOlderRelease || r.records.isSupported(member, start)
}

// setSupported notes that a member has reported a supported release.
func (m *memberRecords) setSupported(p peerinfo.Profile) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.of(p.Node).supportedStart = p.Start
}

// noteTooOld logs an unsupported release, once for each start of the member. Beside a sound majority, such a member stops no node.
func (m *memberRecords) noteTooOld(p peerinfo.Profile) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if record := m.of(p.Node); record.tooOldStart != p.Start {
		record.tooOldStart = p.Start
		m.log.Warn("a member runs a release of Quorate before v0.6.0, and cannot follow a leader of this release: upgrade it", "member", p.Title())
	}
}

// isSupported reports whether a member has reported a supported release since a start.
func (m *memberRecords) isSupported(id transport.NodeID, start uint64) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	a := m.members[id]
	return a != nil && a.supportedStart == start
}
