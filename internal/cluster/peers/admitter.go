package peers

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/cluster/clusterpolicy"
	"github.com/quorate/quorate/internal/cluster/datadir"
	"github.com/quorate/quorate/internal/cluster/peerinfo"
	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/replication/transport"
)

// This file is the leader's side of joining. A node with an empty data directory asks the leader to add it
// (bootstrap.go), and repeats the request until it is admitted or learns that it never can be. So every step here is
// safe to repeat.
//
// Invariants:
//
//   - A node is added without a vote, as a learner. Package membership promotes it later, unless it is an observer,
//     which never votes.
//   - An id that the leader knows to have taken part in the cluster is not admitted again. Its owner has forgotten
//     entries and votes on which raft relies.
//   - The leader admits one node at a time, so the checks of the name and of the number of members still hold when the
//     node is added.
//   - The leader knows the profile (name and addresses) of each node that it may have added.

// admission is the reply to a node that is a member now, or that can never be.
type admission struct {
	// Outdated is true if the node has been a member already, so that its data directory is a copy from
	// before it joined. The other fields are empty then.
	Outdated bool `json:"outdated,omitempty"`
	// Since is the index of a configuration that has the member.
	Since uint64 `json:"since"`
	// Profiles describes the members, including the leader. Lineage lists the clusters from which this cluster was
	// restored or recovered.
	Profiles []peerinfo.Profile `json:"profiles"`
	Lineage  []datadir.Ancestor `json:"lineage,omitempty"`
	// Level is the version of the formats that the cluster uses.
	Level int `json:"level,omitempty"`
}

// admitter answers requests to join.
type admitter struct {
	*exchange
	// refusal returns an error while this node serves nothing because of a foreign cluster.
	refusal func() error
	// lone is true if this node runs as a cluster of its own that admits nobody.
	lone *atomic.Bool
	// admitting is a lock that is held while a node is admitted. It is a channel so that a waiting request can time
	// out.
	admitting chan struct{}
}

// serveJoin adds a node that asks to join, if this one leads.
func (a *admitter) serveJoin(_ context.Context, _ transport.Member, body []byte, reply func([]byte, error)) {
	accepted := a.replica.Calls().RunUntilClosing(func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, joinTimeout)
		defer cancel()
		admitted, err := a.join(ctx, body)
		if err != nil {
			reply(nil, err)
			return
		}
		reply(json.Marshal(admitted))
	})
	if !accepted {
		reply(nil, errors.New("the node is closing"))
	}
}

// join decodes a request to join, and admits the node.
func (a *admitter) join(ctx context.Context, body []byte) (admission, error) {
	var info peerinfo.Info
	if err := json.Unmarshal(body, &info); err != nil {
		return admission{}, err
	}
	if a.wasMember(info.Node) {
		// This is a reply and not an error, because the node would retry after an error.
		return admission{Outdated: true}, nil
	}
	if err := checkInfo(&info); err != nil {
		return admission{}, err
	}
	since, err := a.admit(ctx, info)
	if err != nil {
		return admission{}, err
	}
	a.config.Log.Info("a node has joined the cluster", "member", string(info.Node), "name", info.Title(), "peer", info.Peer)
	return admission{
		Since:    since,
		Profiles: append(a.memberProfiles(), a.Own()),
		Lineage:  a.dir.Identity().Lineage,
		Level:    a.dir.Level(),
	}, nil
}

// admit adds a node as a learner, and returns the index of a configuration that has it. It admits one node at a time,
// so that no two get the same name.
func (a *admitter) admit(ctx context.Context, info peerinfo.Info) (since uint64, err error) {
	if a.lone.Load() {
		return 0, a.node().Lone()
	}
	if err := a.checkReachable(ctx, info); err != nil {
		return 0, err
	}
	select {
	case a.admitting <- struct{}{}:
		defer func() { <-a.admitting }()
	case <-ctx.Done():
		return 0, errors.New("the leader is admitting another node")
	}
	if err := a.checkNew(info); err != nil {
		return 0, err
	}
	manager, err := a.replica.Membership()
	if err != nil {
		return 0, err
	}
	// Raft's configuration does not tell an observer from a learner; only the profile does. So the profile comes first,
	// or the observer could be taken for a learner and promoted.
	if info.NeverVote {
		a.records.learn([]peerinfo.Profile{info.Profile}, info.Node)
	}
	since, err = manager.AddLearner(ctx, info.Node, info.LevelMax)
	// After an unknown outcome the node may be a member. Without its profile it could be neither reached nor replaced.
	if err == nil || quorate.OutcomeUnknown(err) {
		a.records.learn([]peerinfo.Profile{info.Profile}, info.Node)
	}
	return since, err
}

// wasMember reports whether a node that wants to join has been a member: it has connected as a member, or it has a
// vote, which it got for a log that it no longer has. A learner that has only missed the reply to its request is
// neither, and may ask again.
func (a *admitter) wasMember(id transport.NodeID) bool {
	return a.records.HasMet(id) || slices.ContainsFunc(a.replica.Members(), func(m raftgroup.Member) bool { return m.ID == id && m.Voter })
}

// checkNew returns why a node cannot join now, or nil if it can. The caller holds admitting.
func (a *admitter) checkNew(info peerinfo.Info) error {
	members, silent := a.replica.Members(), a.replica.Silent()
	if a.replica.Status().Role != raftgroup.Leader {
		return errors.New("it is no longer the leader")
	}
	if err := a.refusal(); err != nil {
		return err
	}
	// Neither number includes observers. count is the size of the cluster once the new node has joined and has replaced
	// the members at its address. possibleVoters is the present size, including members that await their replacement.
	count, possibleVoters := 1, 0
	for _, m := range members {
		if m.ID == info.Node {
			continue
		}
		p := a.Profile(m.ID)
		silence, isTracked := silent[m.ID]
		answers := m.ID == a.dir.Identity().Node || (isTracked && silence < a.config.ElectionTimeout)
		hasSameName := info.Name != "" && p.Name == info.Name
		// A new node replaces the member whose name it has (names.go), which is right only if that member is gone.
		if hasSameName && answers {
			return fmt.Errorf("the name %q belongs to the member at %s, which answers: choose another name", info.Name, p.Peer)
		}
		if m.Observer {
			continue
		}
		possibleVoters++
		if p.Peer != info.Peer { // otherwise the new node takes its place
			count++
		}
	}
	isFull := count > clusterpolicy.MembersMax || possibleVoters >= replacingMax
	if isFull && !info.NeverVote {
		return fmt.Errorf("the cluster has %d members, its limit: remove one first, or start this node with --never-vote", clusterpolicy.MembersMax)
	}
	return nil
}

// checkReachable returns an error if this node cannot reach a node at the address that it advertises.
func (a *admitter) checkReachable(ctx context.Context, info peerinfo.Info) error {
	to := transport.Member{ID: info.Node, Addr: info.Peer}
	_, err := callProbe[json.RawMessage](ctx, a.port, to, transport.MethodMemberInfo, a.info())
	if err != nil {
		return fmt.Errorf("the leader cannot reach this node at %s (%w): name an address with --advertise at which the others reach it", info.Peer, peerinfo.Cause(err))
	}
	return nil
}
