package peers

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/internal/cluster/datadir"
	"github.com/quorate/quorate/internal/cluster/peerinfo"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/sys/dial"
)

// RecoveryReport has the fields of node.Recovery, which documents them.
type RecoveryReport struct {
	Cluster  string
	Members  []Survivor
	Newest   string
	Complete time.Time
	Led      bool
	Contact  time.Time
	AtRisk   uint64

	LostCannotCommit bool
}

// Survivor has the fields of node.Survivor.
type Survivor struct {
	ID      string
	Name    string
	Peer    string
	Lost    bool
	Error   string
	Failure transport.Failure
	Term    uint64
	Index   uint64

	Observer bool
}

// Begin saves the plan of a recovery, tells it to the other survivors, and restarts this node.
func (r *Recovery) Begin(ctx context.Context, lost []string) (RecoveryReport, error) {
	found, plan, err := r.Plan(ctx, lost)
	if err != nil {
		return found, err
	}
	planned, err := r.savePlan(found.Cluster, plan)
	if err != nil { // the plan may be on the disk
		return found, retry.Unknown(fmt.Sprintf("save the plan of the recovery: %v", err))
	}
	if !planned {
		return found, nil // the cluster was recovered meanwhile
	}
	r.config.Log.Warn("recovering the cluster without a majority", "survivors", r.describeAll(plan.Survivors), "newest", found.Newest)
	var others []string
	for _, m := range found.Members {
		if !m.Lost && m.ID != string(r.dir.Identity().Node) {
			others = append(others, m.Peer)
		}
	}
	r.askAll(ctx, others) // tells them, before this node is away for a moment
	if !r.frozen.Load() {
		time.AfterFunc(restartDelay, func() { r.config.Fail(errRecovering) })
	}
	return found, nil
}

// restartDelay is how long a node waits before it restarts for a recovery, so that the answer to
// the command arrives.
const restartDelay = 50 * time.Millisecond

// Plan asks all members what they have. It returns an error if the cluster cannot be recovered, or
// need not be.
func (r *Recovery) Plan(ctx context.Context, lost []string) (found RecoveryReport, plan *datadir.RecoveryPlan, err error) {
	self := r.dir.Identity()
	if self.Cluster == "" {
		return found, nil, quorate.Errorf(quorate.CodeFailed, "this node has not joined a cluster yet")
	}
	if !r.hasData() {
		return found, nil, quorate.Errorf(quorate.CodeFailed, "this node has no data yet; ask another member")
	}
	members := r.Members()
	addrs := make([]string, len(members))
	for i, m := range members {
		addrs[i] = m.Addr
	}
	infos, errs := r.askAll(ctx, addrs)
	// A question that was cut short does not show that a member is lost.
	if r.closing.Err() != nil {
		return found, nil, quorate.Errorf(quorate.CodeUnavailable, "this node is closing; nothing was changed")
	}
	if ctx.Err() != nil {
		return found, nil, quorate.Errorf(quorate.CodeUnavailable, "the request ended within the %v that the members have to answer; nothing was changed", askTimeout)
	}
	found.Cluster, plan = self.Cluster, &datadir.RecoveryPlan{Attempt: 1}
	newest, voters, answer := r.info(), 0, 0
	var doubts []error
	for i, m := range members {
		info, err := infos[i], errs[i]
		switch {
		case m.ID == self.Node:
			info, err = r.info(), nil
		case err == nil && (info.Node != m.ID || info.Cluster != self.Cluster):
			err = fmt.Errorf("another node is at its address: %s of cluster %s", info.Node, cmp.Or(info.Cluster, "(none yet)"))
		}
		p := r.Profile(m.ID)
		member := Survivor{ID: string(m.ID), Name: p.Title(), Peer: p.Peer, Lost: err != nil, Term: info.End.Term, Index: info.End.Index, Observer: m.Observer}
		if m.Voter {
			voters++
		}
		if err != nil {
			member.Error = peerinfo.Cause(err).Error()
			member.Failure, _ = transport.FailureOf(err)
			member.Lost = !r.presence.isAlive(m.ID, err)
			doubts = append(doubts, r.doubt(member, err, lost))
		} else {
			plan.Survivors = append(plan.Survivors, m.ID)
			if m.Voter {
				answer++
			}
			if info.NewerThan(newest) {
				newest = info
			}
			// The newest log has what is committed in any other.
			if info.End.Complete.After(found.Complete) {
				found.Complete = info.End.Complete
			}
		}
		found.Members = append(found.Members, member)
	}
	found.sort()
	found.Newest, found.Led, found.Contact, found.AtRisk = newest.Title(), newest.End.Led, newest.End.Contact, newest.End.AtRisk
	// Without raft's configuration, learners count as voters.
	found.LostCannotCommit = voters-answer <= voters/2 && len(r.replica.Members()) > 0
	if newest.Damaged && len(plan.Survivors) > 1 && answer <= voters/2 {
		return found, nil, quorate.Errorf(quorate.CodeFailed, "%s has the newest log, but its state is damaged: keep its data directory, stop it, and name it in --lost", newest.Title())
	}
	doubt := cmp.Or(doubts...)
	if err := r.replica.Data().Unusable(); err != nil && len(plan.Survivors) == 1 && doubt == nil {
		return found, nil, quorate.Errorf(quorate.CodeFailed, "the only survivor cannot use its state: keep its data directory, and restore a backup: %v", err)
	}
	// After a migration, a majority needs the member whose state was chosen.
	stranded := newest.Legacy != nil && !newest.HasChosenState()
	if answer > voters/2 && self.Recovery == nil && !stranded {
		return found, nil, quorate.Errorf(quorate.CodeFailed, "%d of %d voters answer, which is a majority: there is nothing to recover", answer, voters)
	}
	if doubt != nil {
		return found, nil, doubt
	}
	return found, plan, found.confirm(plan, self.Recovery, lost)
}

// doubt returns an error if a member whose call has failed must not count as lost. A name that no longer exists is how
// a lost machine looks in Kubernetes. A failed lookup says nothing, so a person has to name the member.
func (r *Recovery) doubt(m Survivor, err error, lost []string) error {
	who := r.describe(transport.NodeID(m.ID))
	switch {
	case m.Failure == transport.Rejected:
		return quorate.Errorf(quorate.CodeFailed, "%s is not lost: it answers, but the credentials are rejected (%s); %s", who, m.Error, peerinfo.CredentialsAdvice)
	case !m.Lost && m.Failure == transport.Unresolved:
		return quorate.Errorf(quorate.CodeFailed, "%s is not lost: it reaches this node, but its name does not resolve here (%s); check the name and the name servers", who, m.Error)
	case !m.Lost:
		return quorate.Errorf(quorate.CodeFailed, "%s is not lost: it answers with an error (%s); remove that cause, or stop it", who, m.Error)
	case m.Failure == transport.Unresolved && !dial.IsNotFound(err) && !slices.ContainsFunc(lost, m.is):
		return quorate.Errorf(quorate.CodeFailed, "%s may be running: the lookup of its name has failed (%s); repair the name servers and try again, "+
			"or name it in --lost if you know that it is permanently lost", who, m.Error)
	}
	return nil
}

// sort sorts the members by their names.
func (r RecoveryReport) sort() {
	slices.SortFunc(r.Members, func(a, b Survivor) int { return strings.Compare(a.Name, b.Name) })
}

// confirm returns an error if the members that do not answer are not those that a person calls
// lost. If they include a survivor of the previous plan, it makes this one the next attempt.
func (r RecoveryReport) confirm(plan, previous *datadir.RecoveryPlan, lost []string) error {
	for _, text := range lost {
		at := slices.IndexFunc(r.Members, func(s Survivor) bool { return s.is(text) })
		switch {
		case at < 0:
			return quorate.Errorf(quorate.CodeNotFound, "there is no member with the name, id or address %q", text)
		case !r.Members[at].Lost:
			return quorate.Errorf(quorate.CodeFailed, "%s is not lost: it answers", text)
		}
	}
	if previous != nil {
		plan.Attempt = previous.Attempt
	}
	for _, s := range r.Members {
		survived := previous != nil && slices.Contains(previous.Survivors, transport.NodeID(s.ID))
		switch {
		case !s.Lost:
		case !slices.ContainsFunc(lost, s.is) && survived:
			return quorate.Errorf(quorate.CodeFailed, "a recovery with %s is under way, and that member may have continued, but does not answer now: start it again, or name it in --lost", s.Name)
		case !slices.ContainsFunc(lost, s.is) && len(lost) > 0 && !s.Observer:
			return quorate.Errorf(quorate.CodeFailed, "%s does not answer either: start it again, or name it in --lost", s.Name)
		case survived:
			plan.Attempt = previous.Attempt + 1
		}
	}
	return nil
}

// is reports whether text is the name, the id or the address of the member.
func (s Survivor) is(text string) bool { return text == s.Name || text == s.ID || text == s.Peer }
