package node

import (
	"context"
	"slices"

	"github.com/quorate/quorate/internal/calls/nodeinfo"
	"github.com/quorate/quorate/internal/cluster/peerinfo"
	"github.com/quorate/quorate/internal/cluster/peers"
	"github.com/quorate/quorate/internal/replication/membership"
	"github.com/quorate/quorate/internal/replication/raftgroup"
)

// Members returns the members of the cluster as this node knows them, without contacting
// them, so the fields that only a member itself knows are empty. Status contacts the members.
func (n *Node) Members() []Member {
	silent := n.replica.Silent()
	var members []Member
	for _, m := range n.peers.Members() {
		member := memberOf(n.peers.Profile(m.ID), m.Voter)
		member.SilentMS = silent[m.ID].Milliseconds()
		members = append(members, member)
	}
	return members
}

// Self describes this node with the same fields as Members, even before it is a member. Peer has the port
// that the system has chosen for port 0.
func (n *Node) Self() Member {
	own := n.peers.Own()
	isVoter := func(m raftgroup.Member) bool { return m.ID == own.Node && m.Voter }
	return memberOf(own, slices.ContainsFunc(n.peers.Members(), isVoter))
}

// Leader returns the member that leads as far as this node knows, or false if it knows none. It does not wait and makes
// no request, so the answer may be out of date: use it to direct clients, and use ConfirmTerm where correctness
// depends on leadership. It sets the same fields as Members.
func (n *Node) Leader() (Member, bool) {
	id := n.replica.Status().Leader.ID
	if id == "" || n.ctx.Err() != nil {
		return Member{}, false
	}
	return memberOf(n.peers.Profile(id), true), true
}

// leaderFunc has an unexported name, so that a Node can embed it.
type leaderFunc = nodeinfo.LeaderFunc

// leaderAddr returns what package respapi tells clients, so that they send their writes to the leader.
func (n *Node) leaderAddr() string {
	leader, _ := n.Leader()
	return leader.RESP
}

// RemoveMember removes a member, given by its name, id or peer address, from the cluster. It works
// on every node, and returns when a majority has stored the change. If a new member is catching up,
// it is promoted to voter first, so that you can replace a machine by starting the new node and
// removing the old node. The removed node stops with ErrRemoved.
//
// The cluster remembers the names of the last 32 removed members, or their addresses if they have none. If a node joins with
// such a name, it votes only while no other member can, until you rename it or make it the leader.
//
// The last voter cannot be removed, nor can a voter without which the responding voters would
// not be a majority. If ctx has no deadline, it takes at most 30 s.
//
// After an error for which quorate.OutcomeUnknown is true, the removal may still take effect. Call RemoveMember
// again: it succeeds, or returns quorate.CodeNotFound once the member is removed.
func (n *Node) RemoveMember(ctx context.Context, member string) error {
	return n.withStopCause(n.peers.Changes.Request(ctx, peers.RemoveMember, member))
}

// MakeLeader transfers leadership to a voter, given by its name, id or peer address. It works on
// every node. If ctx has no deadline, it takes at most 30 s. After an error for which
// quorate.OutcomeUnknown is true, the voter may still take over.
func (n *Node) MakeLeader(ctx context.Context, member string) error {
	return n.withStopCause(n.peers.Changes.Request(ctx, peers.MakeLeader, member))
}

// SetVoters sets the number of voters, from 1 to 9. Further members are standbys. It works on every node, and needs
// cluster level 5: see FinishUpgrade. If ctx has no deadline, it takes at most 30 s.
//
// A higher number promotes the standbys, and members that join later. A lower number makes standbys of the voters that are
// unreachable, and then of those with the lowest precedence: see Config.Join. SetVoters returns when no voter
// is in excess and no standby is due for a vote. Status then shows which members you can stop.
//
// After an error for which quorate.OutcomeUnknown is true, the number may be set, and the cluster then completes the change by
// itself. It is safe to call SetVoters again.
func (n *Node) SetVoters(ctx context.Context, voters int) error {
	if err := membership.CheckVoters(voters); err != nil {
		return err
	}
	return n.withStopCause(n.peers.Changes.RequestVoters(ctx, voters))
}

// isObserver reports whether the member has Config.NeverVote and no vote.
func (m Member) isObserver() bool { return m.NeverVote && !m.Voter }

// memberOf returns what its profile says of a member.
func memberOf(p peerinfo.Profile, voter bool) Member {
	return Member{
		ID: string(p.Node), Name: p.Title(), Peer: p.Peer, HTTP: p.HTTP, RESP: p.RESP, Addrs: p.Addrs.Decode(), Version: p.Version,
		Voter: voter, NeverVote: p.NeverVote, Backups: p.Backups,
	}
}

// The servers find these methods at run time.
var _ nodeinfo.Member = innerNode{}

// RESPAddrs returns Config.RESP of all members that have it, voters first and without observers; none until the node knows
// them. Package respapi reports them to clients, which must learn of a new member before the last member
// that they know is removed.
func (n innerNode) RESPAddrs() []string {
	if len(n.replica.Members()) == 0 {
		return nil // those with which the cluster began may have been replaced
	}
	var voters, others []string
	own := n.dir.Identity()
	for _, m := range n.Members() {
		switch {
		case m.RESP == "", m.isObserver():
		case own.Removed && m.ID == string(own.Node): // its own log lacks the entry that removes it
		case m.Voter:
			voters = append(voters, m.RESP)
		default:
			others = append(others, m.RESP)
		}
	}
	return slices.Concat(voters, others)
}
