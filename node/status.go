package node

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate/internal/cluster/peerinfo"
	"github.com/quorate/quorate/internal/cluster/peers"
	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/replication/transport"
)

// Role is the role of a node in its cluster.
type Role string

// The roles of a node.
const (
	Forming   Role = "forming"   // waits for a cluster: see Node.Init
	Follower  Role = "follower"  // follows a leader, or waits for one
	Candidate Role = "candidate" // asks for votes
	Leader    Role = "leader"    // orders the log
	Stopped   Role = "stopped"   // has stopped
)

// Failure says why a member was not reached. Later releases may add values.
type Failure string

// The failures of a contact.
const (
	FailureSilent     Failure = "silent"     // nothing answers at its address, or not with the member's status
	FailureUnresolved Failure = "unresolved" // its host name does not resolve, which shows neither that it runs nor that it is lost
	FailureRejected   Failure = "rejected"   // a node runs at its address, and one side does not accept the credentials of the other
)

// Status describes a node and its cluster, as the node sees them. GET /v1/status returns it
// as JSON.
type Status struct {
	//lint:ignore U1000 package monitor reaches it through inner.Of
	innerStatusPart `json:"-"`

	// Summary is the state of the cluster in a sentence, such as "3 of 3 voters answer, n2 leads, 1 more may fail".
	Summary string `json:"summary,omitempty"`
	ID      string `json:"id"`      // of the node, permanent
	Name    string `json:"name"`    // Config.Name, or the peer address
	Cluster string `json:"cluster"` // id of the cluster; empty while it forms
	Service string `json:"service"`
	Peer    string `json:"peer"` // address of the peer port
	Role    Role   `json:"role"`
	Term    uint64 `json:"term"`
	// NotReady is the error of Node.Health; empty if the node can serve.
	NotReady string `json:"not_ready,omitempty"`
	// Removed is true if the node has stopped with ErrRemoved.
	Removed bool `json:"removed,omitempty"`
	// NeverVote is Config.NeverVote.
	NeverVote bool `json:"never_vote,omitempty"`
	// FrozenAt is zero unless the node has Config.Frozen. It is then the time at which its clock stands.
	FrozenAt time.Time `json:"frozen_at,omitzero"`
	// LeaderPriority is Config.LeaderPriority.
	LeaderPriority int `json:"leader_priority,omitempty"`
	// Handovers counts how often this node has handed over leadership since it started, because it was slow or
	// unhealthy, or another voter had a higher priority.
	Handovers uint64 `json:"handovers,omitempty"`
	// Leader is the id of the leader, empty while there is none.
	Leader string `json:"leader"`
	// LeaderPeer is the peer address of the leader.
	LeaderPeer string `json:"leader_peer"`
	// LeaderReason says, for people, why the leader last changed. It is empty if this node has not seen the change.
	LeaderReason string `json:"leader_reason,omitempty"`
	// Revision is the number of transactions in the state.
	Revision uint64 `json:"revision"`
	// AppliedIndex is the last log entry that the state reflects.
	AppliedIndex uint64 `json:"applied_index"`
	// CommitIndex is the last entry that a majority has stored, as far as this node knows.
	CommitIndex uint64 `json:"commit_index"`
	// LastIndex is the last entry in the log of this node.
	LastIndex uint64 `json:"last_index"`
	// FirstIndex is the oldest entry in the log of this node. If a snapshot has replaced the whole log, it is the
	// next entry, LastIndex+1.
	FirstIndex uint64 `json:"first_index"`
	// SnapshotIndex is the last entry that the newest snapshot reflects.
	SnapshotIndex uint64 `json:"snapshot_index"`
	// StateHash is a hash over all entries that were ever merged into the state. Nodes
	// with the same Revision have the same StateHash. It says nothing about the contents: see Integrity.
	StateHash string `json:"state_hash"`
	// StateBytes estimates the size of the state of this node, without the log.
	StateBytes int64 `json:"state_bytes,omitempty"`
	// Level is the level of the cluster, 0 while it forms. FinishDue is true if Node.FinishUpgrade would
	// raise it now. Upgrade has the details.
	Level     int  `json:"level,omitempty"`
	FinishDue bool `json:"finish_due,omitempty"`
	// Voters is the number of voters that the cluster keeps, if it has enough members: see Node.SetVoters. It is 0 below level 5.
	Voters int `json:"voters,omitempty"`
	// Time is the wall clock of this node, and UptimeMS the milliseconds since its start.
	Time     time.Time `json:"time,omitzero"`
	UptimeMS int64     `json:"uptime_ms,omitempty"`
	// ClockAheadMS is quorate.View.ClockAhead for a command that ran now, in milliseconds.
	ClockAheadMS int64 `json:"clock_ahead_ms,omitempty"`
	// Attention lists what needs an operator's attention, the most urgent first.
	Attention []Concern `json:"attention,omitempty"`
	// Members lists all members, including this node.
	Members []Member `json:"members"`
	// Backups is the result of Config.Backups on the member that makes the backups: the leader if it has
	// Config.Backups, and otherwise a member that sets BackupStatus.Member. If no such member answers, Member is
	// empty and Error says so. Backups is nil if no member has Config.Backups.
	Backups *BackupStatus `json:"backups,omitempty"`
	// Indexes lists the indexes that are not ready in the state of this node.
	Indexes []IndexStatus `json:"indexes,omitempty"`
	// Backfills lists the backfills that are not complete in the state of this node.
	Backfills []BackfillStatus `json:"backfills,omitempty"`
	// Migrations lists the migrations that are unfinished in the state of this node.
	Migrations []MigrationStatus `json:"migrations,omitempty"`
	// Jobs lists the background jobs of the leader that have work or are failing. It is empty if no leader answers.
	Jobs []JobStatus `json:"jobs,omitempty"`
	// Findings lists the first 32 findings of the leader, which inspects the data after its election. It is empty if no leader
	// answers.
	Findings []Finding `json:"findings,omitempty"`
	// Integrity is the result of Node.Integrity.
	Integrity Integrity `json:"integrity,omitzero"`
	// IfLostForGood is Config.RecoverCommand while the majority of the voters does not answer. It is empty while a member
	// rejects the credentials.
	IfLostForGood string `json:"if_lost_for_good,omitempty"`
}

// Cluster returns the id of the cluster that the node belongs to; empty while it forms.
func (n *Node) Cluster() string { return n.dir.Identity().Cluster }

// Ended returns the ids of clusters that had lost their majority and were recovered as this one. Package
// respapi reports them to clients, which then continue with this cluster.
func (n innerNode) Ended() (ids []string) { return n.dir.Identity().History().Recovered }

// Voters returns the number of voting members, a majority of which stores each write;
// 1 while there is no cluster yet.
func (n innerNode) Voters() int { return max(peers.Votes(n.replica.Members()), 1) }

// CallTimeout returns Config.CallTimeout, or its default. The servers wait for a reply 4 s longer than that.
func (n *Node) CallTimeout() time.Duration { return n.config.CallTimeout }

// MemoryBytes returns Config.MemoryBytes. The servers of the node take their limits from it.
func (n *Node) MemoryBytes() int64 { return n.config.MemoryBytes }

// Member is one member of the cluster as seen from another.
type Member struct {
	ID   string `json:"id"`
	Name string `json:"name"` // Config.Name, or the peer address
	Peer string `json:"peer"` // address at which the other nodes reach it
	HTTP string `json:"http,omitempty"`
	RESP string `json:"resp,omitempty"`
	// Addrs is Config.Addrs of the member. The map belongs to the caller.
	Addrs map[string]string `json:"addrs,omitempty"`
	// Version is the version of the program, as in quorate version.
	Version string `json:"version,omitempty"`
	// Voter is false for a learner, which is catching up or stands by to replace a voter, and for an observer.
	Voter bool `json:"voter"`
	// NeverVote is Config.NeverVote of the member. It is an observer unless it still has a vote.
	NeverVote bool `json:"never_vote,omitempty"`
	// VoteDue is true for a member without a vote that is about to take over the vote of another member: see Config.Join. WasRemoved
	// is true if an operator has removed an earlier member with its name: see Node.RemoveMember. Only Status sets the two fields,
	// and only if a leader answers.
	VoteDue    bool `json:"vote_due,omitempty"`
	WasRemoved bool `json:"was_removed,omitempty"`
	// Backups is true if the member has Config.Backups.
	Backups bool `json:"backups,omitempty"`
	// BackupsStale is true if the backups do not arrive in the member's location: see BackupStatus.Stale.
	BackupsStale bool `json:"backups_stale,omitempty"`
	// SilentMS is, for a member that was not reached, the number of milliseconds since it last
	// responded to the leader; 0 if it has not responded since the leader was elected.
	SilentMS int64 `json:"silent_ms,omitempty"`
	// Reached is true if the member answered. Otherwise the fields below are empty, except Error, Failure,
	// and Lag on the leader.
	Reached      bool   `json:"reached"`
	Role         Role   `json:"role,omitempty"`
	Term         uint64 `json:"term,omitempty"`
	AppliedIndex uint64 `json:"applied_index,omitempty"`
	// NotReady says why a member that was reached cannot serve; empty if it can.
	NotReady string `json:"not_ready,omitempty"`
	// Stopping is true while the command prestop waits to stop the member.
	Stopping bool `json:"stopping,omitempty"`
	// LeaderPriority is Config.LeaderPriority of the member.
	LeaderPriority int `json:"leader_priority,omitempty"`
	// ElectionTimeoutMS is Config.ElectionTimeout of the member, in milliseconds.
	ElectionTimeoutMS int64 `json:"election_timeout_ms,omitempty"`
	// FirstIndex is the oldest entry in the log of the member, as in Status. It is 0 if the archive cannot get entries
	// from the member, because it has no data yet.
	FirstIndex uint64 `json:"first_index,omitempty"`
	// Lag is the number of entries by which the member's state trails the most up-to-date member.
	Lag uint64 `json:"lag"`
	// StateHash is the hash of the state at AppliedIndex.
	StateHash string `json:"state_hash,omitempty"`
	// Level is the level of the cluster that the member has recorded, and LevelMax the highest level that its
	// release supports.
	Level    int `json:"level,omitempty"`
	LevelMax int `json:"level_max,omitempty"`
	// ClockOffsetMS is a lower bound, in milliseconds, on how far the member's wall clock is ahead of this node's,
	// or behind it if negative.
	ClockOffsetMS int64 `json:"clock_offset_ms,omitempty"`
	// Calls counts the calls that clients have made through the member.
	Calls Calls `json:"calls,omitzero"`
	// Integrity is what the member knows about the soundness of its data.
	Integrity Integrity `json:"integrity,omitzero"`
	// SizeLimit is the member's limit on arguments and rows, in bytes.
	SizeLimit int `json:"size_limit,omitempty"`
	// Usage says how much the member stores, and how many clients wait on it.
	Usage Usage `json:"usage,omitzero"`
	// WaitingTables names tables whose migration waits on the member. A node with an older release of the service does not
	// know them.
	WaitingTables []string `json:"waiting_tables,omitempty"`
	// LacksMigrations names the tables whose waiting migration the member's release does not declare. A voter holds those
	// migrations back until it stops. Any other member stops when they begin.
	LacksMigrations []string `json:"lacks_migrations,omitempty"`
	// Certificates has the results of Config.Certificates, and the earliest end in each of CertificateChains.
	Certificates map[string]time.Time `json:"certificates,omitempty"`
	// CertificateChains has the results of Config.CertificateChains.
	CertificateChains map[string][]Certificate `json:"certificate_chains,omitempty"`
	// Error says why the member was not reached, for example because a node of another cluster has its address.
	Error string `json:"error,omitempty"`
	// Failure is the class of Error.
	Failure Failure `json:"failure,omitempty"`
	// Unstartable is true for a member that was not reached although it runs: its data is damaged, and it waits for a sound
	// majority of the others.
	Unstartable bool `json:"unstartable,omitempty"`
}

// Status returns the status of the node and its cluster. It asks the other members, and waits for them
// for 300 ms plus their last round trip, which counts up to half an election timeout. If ctx has a user without +@admin,
// the status is redacted.
func (n *Node) Status(ctx context.Context) Status {
	s := n.own()
	s.Members, s.IfLostForGood = n.Members(), n.peers.RecoveryAdvice()
	s.Indexes, s.Migrations = unreadyIndexes(n.replica), unfinishedMigrations(n.replica)
	s.Backfills = incompleteBackfills(n.replica)
	if s.NotReady == "" { // a node that catches up has an outdated state
		n.waiting.note(s.Migrations)
		if err := n.Health(); err != nil {
			s.NotReady = err.Error()
		}
	}
	replies := make([]statusReply, len(s.Members))
	var asking sync.WaitGroup
	for i := range s.Members {
		asking.Go(func() { replies[i] = n.fetchStatus(ctx, &s.Members[i]) })
	}
	asking.Wait()
	for _, reply := range replies {
		s.addLeaderView(reply.Members)
	}
	n.roundTrips.keepOnly(s.Members)
	others := slices.DeleteFunc(slices.Clone(s.Members), func(m Member) bool { return m.ID == s.ID || m.isObserver() })
	if slices.ContainsFunc(others, func(m Member) bool { return m.Reached }) || len(others) == 0 && len(s.Members) > 0 {
		n.clockOffset.Store(int64(s.ClockOffset()))
	}
	s.markNonFollowers()
	s.markLackedMigrations(replies)
	s.Backups = n.clusterBackups(s.Members, replies)
	leader := leaderStatus(replies)
	s.Jobs, s.Findings = leader.Jobs, leader.Findings
	s.Voters = cmp.Or(leader.Voters, s.Voters) // the state of this node may lag
	newest := s.AppliedIndex
	for _, m := range s.Members {
		newest = max(newest, m.AppliedIndex)
	}
	for i := range s.Members {
		if m := &s.Members[i]; m.Reached {
			m.Lag = newest - m.AppliedIndex
		} else if s.Role == Leader {
			m.Lag = newest - min(newest, n.peers.StoredIndex(transport.NodeID(m.ID)))
		}
	}
	s.Summary, s.FinishDue = s.describe(), s.Upgrade().FinishDue
	s.Time, s.UptimeMS = n.config.platform.Now().UTC().Truncate(time.Millisecond), time.Since(n.started).Milliseconds()
	if !n.maySeeErrors(ctx) {
		return s.redacted()
	}
	s.Attention = s.Concerns()
	return s
}

// ClockOffset returns by how much the wall clocks of the members that were reached are ahead of this node's, in the median.
// The clocks of observers do not count.
func (s Status) ClockOffset() time.Duration {
	var offsets []int64
	observes := false
	for _, m := range s.Members {
		if m.ID == s.ID {
			observes = m.isObserver()
		} else if m.Reached && !m.isObserver() {
			offsets = append(offsets, m.ClockOffsetMS)
		}
	}
	if !observes || offsets == nil {
		offsets = append(offsets, 0)
	}
	slices.Sort(offsets)
	return time.Duration(offsets[(len(offsets)-1)/2]) * time.Millisecond
}

// addLeaderView adds what only the leader knows: the claims to votes, and how long it has not heard from members that were
// not reached.
func (s *Status) addLeaderView(fromLeader []Member) {
	for _, seen := range fromLeader {
		for i := range s.Members {
			m := &s.Members[i]
			if m.ID != seen.ID {
				continue
			}
			m.VoteDue, m.WasRemoved = seen.VoteDue && !m.Voter, seen.WasRemoved
			if !m.Reached {
				m.SilentMS = seen.SilentMS
			}
		}
	}
}

// markNonFollowers sets NotReady for the members that report no problem, but whose role or term shows that they do not
// follow the leader.
func (s *Status) markNonFollowers() {
	var leaderTerm uint64
	for _, m := range s.Members {
		if m.Role == Leader {
			leaderTerm = max(leaderTerm, m.Term)
		}
	}
	for i := range s.Members {
		switch m := &s.Members[i]; {
		case !m.Reached || m.NotReady != "":
		case m.Role != Leader && m.Role != Follower:
			m.NotReady = fmt.Sprintf("it follows no leader, and has the role %s", m.Role)
		case leaderTerm != 0 && m.Term != leaderTerm:
			m.NotReady = fmt.Sprintf("it is in term %d, and the leader is in term %d", m.Term, leaderTerm)
		}
	}
}

// own returns the status without the other members.
func (n *Node) own() Status {
	id, r := n.dir.Identity(), n.replica.Status()
	s := Status{
		ID: string(id.Node), Name: n.peers.Own().Title(), Cluster: id.Cluster, Service: id.Service, Peer: id.Peer, Role: Forming,
		Revision: r.State.Revision, AppliedIndex: r.State.Index, StateHash: fmt.Sprintf("%016x", r.State.Chain),
		LeaderPriority: n.config.LeaderPriority, Handovers: n.replica.Counters().Handovers.Load(), LeaderReason: r.LeaderReason,
		NeverVote: n.config.NeverVote, Integrity: n.Integrity(), StateBytes: n.replica.Data().Machine.StateBytes(),
	}
	if n.config.Frozen {
		s.FrozenAt = r.State.Clock.Time.Date(r.State.Clock.Offset).UTC()
	}
	s.ClockAheadMS = n.replica.Data().Clock.Ahead(r.State.Clock).Milliseconds()
	if id.Cluster != "" {
		s.Level = id.Version
	}
	if err := n.canServe(); err != nil {
		s.NotReady, s.Removed = err.Error(), errors.Is(n.Err(), ErrRemoved)
	}
	if !r.Started {
		return s
	}
	s.Role = roleOf(r.Role)
	s.Voters, _ = n.replica.Data().Machine.Voters()
	s.Term, s.Leader, s.LeaderPeer = r.Term, string(r.Leader.ID), r.Leader.Addr
	s.CommitIndex, s.LastIndex, s.FirstIndex, s.SnapshotIndex = r.CommitIndex, r.LastIndex, r.FirstIndex, r.SnapshotIndex
	if s.FirstIndex == 0 && s.SnapshotIndex > 0 {
		s.FirstIndex = s.SnapshotIndex + 1
	}
	return s
}

func roleOf(role raftgroup.Role) Role {
	switch role {
	case raftgroup.Follower:
		return Follower
	case raftgroup.Candidate:
		return Candidate
	case raftgroup.Leader:
		return Leader
	}
	return Stopped
}

// fetchStatus asks a member for its status, and completes what is known of the member.
func (n *Node) fetchStatus(ctx context.Context, m *Member) statusReply {
	to := transport.Member{ID: transport.NodeID(m.ID), Addr: m.Peer}
	asked := n.config.platform.Now()
	var status statusReply
	var err error
	if to.ID == n.dir.Identity().Node {
		status, err = n.ownReply()
	} else {
		var answer []byte
		if answer, err = n.requestStatus(ctx, to); err == nil {
			err = json.Unmarshal(answer, &status)
		}
	}
	if err != nil {
		refused, _ := errors.AsType[*transport.RefusedError](err)
		class, _ := transport.FailureOf(err)
		m.Failure, m.Error = Failure(class), cmp.Or(peers.DescribeOther(to, refused), m.describeFailure(class, err))
		if m.Unstartable = refused == nil && n.peers.IsUnstartable(to.ID); m.Unstartable {
			m.Error = m.Name + " runs, but cannot start because its data is damaged"
		}
		return statusReply{}
	}
	m.Reached, m.SilentMS = true, 0
	m.Role, m.Term, m.AppliedIndex, m.StateHash = status.Role, status.Term, status.AppliedIndex, status.StateHash
	// The member read its clock between the question and the answer.
	m.ClockOffsetMS = max(status.NowMS-n.config.platform.Now().UnixMilli(), 0) + min(status.NowMS-asked.UnixMilli(), 0)
	m.Calls, m.NotReady, m.LeaderPriority, m.Integrity = status.Calls, status.NotReady, status.LeaderPriority, status.Integrity
	m.Usage, m.Certificates, m.WaitingTables = status.Usage, status.Certificates, status.WaitingTables
	m.SizeLimit, m.CertificateChains, m.ElectionTimeoutMS = status.SizeLimit, status.Chains, status.ElectionTimeoutMS
	m.Stopping, m.FirstIndex = status.Stopping, status.FirstIndex
	m.Backups = status.Backups != nil || status.IdleBackups != nil
	m.BackupsStale = status.IdleBackups != nil && status.IdleBackups.Stale
	m.Level, m.LevelMax = status.Level, status.LevelMax
	return status
}

// describeFailure returns why the member was not reached, in a sentence.
func (m *Member) describeFailure(class transport.Failure, err error) string {
	cause := peerinfo.Cause(err)
	if _, dialed := errors.AsType[*net.OpError](err); class == transport.Silent && !dialed && errors.Is(err, context.DeadlineExceeded) {
		cause = context.DeadlineExceeded // without the address
	}
	who := m.Name
	if who != m.Peer {
		who += " at " + m.Peer
	}
	if class == transport.Silent && transport.IsAlive(transport.NodeID(m.ID), err) {
		return fmt.Sprintf("%s answers with an error: %v", who, cause)
	}
	return fmt.Sprintf("%s: %v", peerinfo.DescribeFailure(class, who), cause)
}

// ContentHash reads the whole state. It returns a hash over every key and value, and the index of the last
// entry that the state reflects. Nodes with equal states have equal hashes. It gives up when ctx ends.
func (n innerNode) ContentHash(ctx context.Context) (hash string, index uint64, err error) {
	if err := n.ctx.Err(); err != nil {
		return "", 0, n.stopped()
	}
	sum, index, err := n.replica.ContentHash(ctx)
	return fmt.Sprintf("%016x", sum), index, err
}

// statusReply is what a node tells another one about itself.
type statusReply struct {
	Status
	Calls         Calls                `json:"calls"`
	Usage         Usage                `json:"usage,omitzero"`
	Certificates  map[string]time.Time `json:"certificates,omitempty"`
	WaitingTables []string             `json:"waiting_tables,omitempty"`
	// Declarations is nil if there are more than declarationsMax.
	Declarations declarations `json:"declarations"`
	// NowMS is its wall clock, in milliseconds since 1970.
	NowMS    int64 `json:"now_ms"`
	LevelMax int   `json:"level_max"`
	// SizeLimit and ElectionTimeoutMS are as in Member.
	SizeLimit         int   `json:"size_limit,omitempty"`
	ElectionTimeoutMS int64 `json:"election_timeout_ms,omitempty"`
	// Stopping is as in Member.
	Stopping bool `json:"stopping,omitempty"`
	// Chains is Member.CertificateChains.
	Chains map[string][]Certificate `json:"certificate_chains,omitempty"`
	// IdleBackups is the result of Config.Backups on a member that neither leads nor makes the backups.
	// It is not in Status.Backups, which is the status of the cluster's backups.
	IdleBackups *BackupStatus `json:"idle_backups,omitempty"`
}

// ownReply returns the status of this node for the others. The leader adds its jobs and findings, and when it heard from them.
func (n *Node) ownReply() (statusReply, error) {
	if err := n.replica.Status().Stalled; err != nil {
		return statusReply{}, err
	}
	reply := statusReply{Status: n.own(), Calls: callsOf(n.replica.Counters()), NowMS: n.config.platform.Now().UnixMilli()}
	reply.Usage = Usage(n.replica.Usage())
	reply.SizeLimit, reply.ElectionTimeoutMS = n.service.SizeLimit(), n.config.ElectionTimeout.Milliseconds()
	reply.WaitingTables = n.waiting.recent()
	reply.Stopping = n.stopMark.isSet()
	reply.Certificates, reply.Chains = n.ownCertificates()
	reply.LevelMax = n.dir.LevelMax
	reply.Declarations = n.declarations
	if backups := n.ownBackups(); backups != nil && (reply.Role == Leader || backups.Member != "") {
		reply.Backups = backups
	} else {
		reply.IdleBackups = backups
	}
	if reply.Role == Leader {
		reply.Members = n.Members()
		for i, m := range reply.Members {
			if m.isObserver() { // their profiles might not fit the frame
				reply.Members[i] = Member{ID: m.ID, SilentMS: m.SilentMS}
			} else if manager, err := n.replica.Membership(); err == nil {
				standing := manager.Standing(transport.NodeID(m.ID), m.Voter)
				reply.Members[i].VoteDue, reply.Members[i].WasRemoved = standing.VoteDue, standing.WasRemoved
			}
		}
		reply.Jobs, reply.Findings = ownJobs(n.replica), ownFindings(n.replica)
	}
	return reply, nil
}

func (n *Node) serveStatus(_ context.Context, _ transport.Member, _ []byte, reply func([]byte, error)) {
	status, err := n.ownReply()
	if err != nil {
		reply(nil, err)
		return
	}
	reply(json.Marshal(status))
}
