package peers

import (
	"context"
	"fmt"
	"slices"

	"github.com/quorate/quorate/internal/base/level"
	"github.com/quorate/quorate/internal/cluster/peerinfo"
	"github.com/quorate/quorate/internal/replication/transport"
)

// Below level.PreviousMax, a cluster may still belong to members that are older than the previous release, and this node must
// neither take it from them nor share it with them. The handshake does not show a node's release, but its peerinfo.Info does.
// clusterpolicy/release.go has the decisions.
//
// Invariants, while the cluster is below level.PreviousMax:
//
//   - A node asks the members before it joins, and stops if an older member answers. Below level.WrittenMin it does so before it
//     starts raft too, because its first entry as a leader would raise the level.
//   - An older member may be silent at that time. So a node shares no raft connection with a member until that member
//     has reported a supported release. The report holds for one start of the member's process, since a restart may
//     change its release.
//
// Once the cluster has reached that level, nothing is checked: an older member cannot read the log, and stops itself.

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
	if in.Level >= level.PreviousMax {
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
	// The release of a silent leader is unknown, so this node does not ask it for admission yet.
	if in.Leader != "" && !slices.ContainsFunc(answers, func(a peerinfo.Answer) bool { return a.Node == in.Leader }) {
		return fmt.Errorf("the leader %s does not answer", in.ProfileOf(in.Leader).Describe())
	}
	return nil
}

// admits reports whether this node may share a raft connection with a member in one of its starts. From
// level.PreviousMax on it admits an older member too, which has to receive the entry that it cannot read in order to
// stop.
func (r *Roster) admits(member transport.NodeID, start uint64) bool {
	playsOlderRelease := r.dir.PeerLevelMin == 0 // only in tests
	return r.dir.Level() >= level.PreviousMax || playsOlderRelease || r.records.isSupported(member, start)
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
		m.log.Warn("a member runs a release of Quorate before v0.7.0, and cannot follow a leader of this release: upgrade it", "member", p.Title())
	}
}

// isSupported reports whether a member has reported a supported release during a given start.
func (m *memberRecords) isSupported(id transport.NodeID, start uint64) bool {
	a := m.read(id)
	return a.Node != "" && a.supportedStart == start
}
