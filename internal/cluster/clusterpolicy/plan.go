package clusterpolicy

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/sorting"
	"github.com/quorate/quorate/internal/cluster/datadir"
	"github.com/quorate/quorate/internal/cluster/peerinfo"
	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/sys/dial"
)

// Report has the fields of node.Recovery, which documents them.
type Report struct {
	Cluster  string
	Members  []Survivor
	Newest   string
	Complete time.Time
	Led      bool
	Contact  time.Time
	AtRisk   uint64

	LostCannotCommit bool
	Stops            []string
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

// is reports whether text is the name, the id or the address of the member.
func (s Survivor) is(text string) bool { return text == s.Name || text == s.ID || text == s.Peer }

func (r Report) sort() {
	sorting.Stable(r.Members, func(a, b Survivor) int { return cmp.Compare(a.Name, b.Name) })
}

func failed(format string, args ...any) error {
	return quorate.Errorf(quorate.CodeFailed, format, args...)
}

func decline(err error) Action { return Action{Kind: Decline, Err: err} }

const noData = "this node has no data yet; ask another member, or restore a backup if none has data"

// isCatchingUp reports whether the log of this node ends before the entry that has made it a member.
// Of the first members, only those of a restored cluster may lack that entry: one of them has the backup.
func (n *Node) isCatchingUp() bool {
	isFounder := len(n.First) == 1 || len(n.First) > 1 && n.Stored.Since <= 1
	return n.End.Index < n.Stored.Since && !isFounder
}

// checkSurvivor returns an error if this node cannot show an operator what a recovery would lose.
func (n *Node) checkSurvivor(answers []peerinfo.Answer) error {
	if n.Cluster == "" {
		return failed("this node has not joined a cluster yet")
	}
	// A log that ends before the admission of this node has no members, or those of earlier times. The profiles that the
	// node was given at its admission show whether those are still all.
	isMissing := func(p peerinfo.Profile) bool { return !p.NeverVote && !n.hasMember(p.Node) }
	if n.isCatchingUp() && (n.End.Index == 0 || slices.ContainsFunc(n.Profiles, isMissing)) {
		return failed(noData)
	}
	if n.Recovery != nil { // as in Recover; a plan that undoes a recovery may have to drop survivors that have joined that one
		answers = n.withoutStrays(answers)
	}
	if err := n.checkAlternatives(answers); err != nil {
		return err
	}
	isUnknown := func(id transport.NodeID) bool { return !n.hasMember(id) }
	for _, a := range answers {
		if a.Cluster == n.Cluster && a.End.Compare(n.End) > 0 && a.Configuration.Has(a.Node) && slices.ContainsFunc(a.Voters, isUnknown) {
			return failed("this node has missed a change of the voters; ask %s", a.Describe())
		}
	}
	return nil
}

// checkAlternatives returns an error if a recovery would compete with another cluster, or end one that serves.
func (n *Node) checkAlternatives(answers []peerinfo.Answer) error {
	if found := n.alternatives(answers); found != nil {
		return failed("the node at %s is in cluster %s, which has taken the place of this one, so a recovery would start a second cluster: "+
			"stop the nodes of that cluster first, if its data is not wanted", found[0].Peer, found[0].Cluster)
	}
	return nil
}

// wouldStop describes the running nodes that stop once this cluster is recovered: those of this cluster, of one that it has
// ended, and of one that the recovery undoes. A node that rejects the credentials may be any of these.
func (n *Node) wouldStop(answers []peerinfo.Answer) (names []string) {
	for _, a := range answers {
		if class, _ := transport.FailureOf(a.Err); class == transport.Rejected {
			a.Profile = peerinfo.Profile{Peer: a.Addr}
			if at := slices.IndexFunc(n.Profiles, func(p peerinfo.Profile) bool { return p.Peer == a.Addr }); at >= 0 {
				a.Profile = n.Profiles[at]
			}
		} else if a.Cluster != n.Cluster && !n.History().HasEnded(a.Cluster) && !a.History().Continues(n.History()) {
			continue
		}
		names = append(names, a.Describe())
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Plan decides on an operator's request for a recovery, from the answers at the addresses that the node knows. lost is the
// members that the operator has named. The action is Freeze, which is carried out once the operator confirms, Decline or Wait.
func (n *Node) Plan(answers []peerinfo.Answer, lost []string) (Report, Action) {
	// Until raft runs, Members has the initial members, which may all have been replaced. That takes an election timeout
	// at most, unless the node waits for a rival to go, or for the choice of a state after a migration.
	if n.Cluster != "" && !n.Started && !n.Frozen && !n.Stored.Rival && n.Choice == nil {
		return Report{}, wait("this node is starting")
	}
	if err := n.checkSurvivor(answers); err != nil {
		return Report{}, decline(err)
	}
	report, plan := Report{Cluster: n.Cluster}, &datadir.RecoveryPlan{Attempt: 1}
	newest, voters, present := &n.Info, 0, 0
	var doubt error
	for _, m := range n.membersAndSurvivors() {
		a := n.answerOf(m, answers)
		member := n.examine(m, a)
		report.Members = append(report.Members, member)
		if m.Voter {
			voters++
		}
		if member.Error != "" {
			doubt = cmp.Or(doubt, n.doubt(member, a.Err, lost))
			continue
		}
		plan.Survivors = append(plan.Survivors, m.ID)
		if m.Voter {
			present++
		}
		if a.NewerThan(newest) {
			newest = &a.Info
		}
		if a.End.Complete.After(report.Complete) { // the newest log has what is committed in any other
			report.Complete = a.End.Complete
		}
	}
	report.sort()
	report.Newest, report.Led, report.Contact, report.AtRisk = newest.Title(), newest.End.Led, newest.End.Contact, newest.End.AtRisk
	others := slices.DeleteFunc(append(slices.Clone(answers), peerinfo.Answer{Info: n.Info}), func(a peerinfo.Answer) bool { return a.Node == newest.Node })
	report.Stops = n.wouldStop(others)
	// Without raft's configuration, learners count as voters.
	report.LostCannotCommit = MajorityLost(voters, voters-present) && len(n.Voters) > 0
	// Stored(v0.1.0): after a migration, a majority needs the member whose state was chosen.
	stranded := newest.Choice != nil && !newest.HasChosenState()
	var err error
	switch {
	case newest.Damaged && len(plan.Survivors) > 1 && MajorityLost(voters, present):
		err = failed("%s has the newest log, but its state is damaged: keep its data directory, stop it, and name it in --lost", newest.Title())
	case n.Unusable != nil && len(plan.Survivors) == 1 && doubt == nil:
		err = failed("the only survivor cannot use its state: keep its data directory, and restore a backup: %v", n.Unusable)
	case !MajorityLost(voters, present) && n.Recovery == nil && !stranded:
		err = failed("%d of %d voters answer, which is a majority: there is nothing to recover", present, voters)
	default:
		err = cmp.Or(doubt, report.confirm(plan, n.Recovery, lost))
	}
	if err != nil {
		return report, decline(err)
	}
	return report, n.freeze(plan)
}

// membersAndSurvivors adds to the members those survivors of a present plan that this node knows only from that plan, such as
// a removed member. The recovery waits for them, so an operator must be able to name them.
func (n *Node) membersAndSurvivors() []raftgroup.Member {
	members := slices.Clone(n.Members)
	if n.Recovery == nil {
		return members
	}
	for _, id := range n.Recovery.Survivors {
		if !n.hasMember(id) {
			members = append(members, raftgroup.Member{Member: transport.Member{ID: id}})
		}
	}
	return members
}

// examine describes a member by the answer at its address. The result has an Error unless the member has answered.
func (n *Node) examine(m raftgroup.Member, a *peerinfo.Answer) Survivor {
	p := n.profileOf(m.ID)
	member := Survivor{ID: string(m.ID), Name: p.Title(), Peer: p.Peer, Lost: !n.runs(m.ID, a), Observer: m.Observer}
	switch {
	case a.Err != nil:
		member.Error = peerinfo.Cause(a.Err).Error()
		member.Failure, _ = transport.FailureOf(a.Err)
	case member.Lost:
		member.Error = fmt.Sprintf("another node is at its address: %s of cluster %s", a.Node, cmp.Or(a.Cluster, "(none yet)"))
		member.Failure = transport.Silent
	default:
		member.Term, member.Index = a.End.Term, a.End.Index
	}
	return member
}

// doubt returns an error if a member whose call has failed must not count as lost. A name that no longer exists is how
// a lost machine looks in Kubernetes. A failed lookup says nothing, so a person has to name the member.
func (n *Node) doubt(m Survivor, err error, lost []string) error {
	who := n.describe(transport.NodeID(m.ID))
	switch {
	case m.Failure == transport.Rejected:
		return failed("%s is not lost: it answers, but the credentials are rejected (%s); %s", who, m.Error, peerinfo.CredentialsAdvice)
	case !m.Lost && m.Failure == transport.Unresolved:
		return failed("%s is not lost: it reaches this node, but its name does not resolve here (%s); check the name and the name servers", who, m.Error)
	case !m.Lost:
		return failed("%s is not lost: it answers with an error (%s); remove that cause, or stop it", who, m.Error)
	case m.Failure == transport.Unresolved && !dial.IsNotFound(err) && !slices.ContainsFunc(lost, m.is):
		return failed("%s may be running: the lookup of its name has failed (%s); repair the name servers and try again, "+
			"or name it in --lost if you know that it is permanently lost", who, m.Error)
	}
	return nil
}

// confirm returns an error if the members that do not answer are not those that a person calls
// lost. If they include a survivor of the previous plan, it makes this one the next attempt.
func (r Report) confirm(plan, previous *datadir.RecoveryPlan, lost []string) error {
	for _, text := range lost {
		at := slices.IndexFunc(r.Members, func(s Survivor) bool { return s.is(text) })
		switch {
		case at < 0:
			return quorate.Errorf(quorate.CodeNotFound, "there is no member with the name, id or address %q", text)
		case !r.Members[at].Lost:
			return failed("%s is not lost: it answers", text)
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
			return failed("a recovery with %s is under way, and that member may have continued, but does not answer now: start it again, or name it in --lost", s.Name)
		case !slices.ContainsFunc(lost, s.is) && len(lost) > 0 && !s.Observer:
			return failed("%s does not answer either: start it again, or name it in --lost", s.Name)
		case survived:
			plan.Attempt = previous.Attempt + 1
		}
	}
	return nil
}

// PlanAlone is Plan for a stopped node, which becomes the only survivor. It may have been removed, and its directory may be a
// copy. The answers are those that a caller without credentials gets at its own address and at the addresses that it knows.
func (n *Node) PlanAlone(answers []peerinfo.Answer) (Report, Action) {
	if n.End.Index == 0 {
		return Report{}, decline(failed(noData))
	}
	if err := n.checkAlternatives(n.withoutStrays(answers)); err != nil {
		return Report{}, decline(err)
	}
	report := Report{Cluster: n.Cluster, Newest: n.Title(), Complete: n.End.Complete, Stops: n.wouldStop(answers)}
	if slices.ContainsFunc(answers, func(a peerinfo.Answer) bool { return a.Cluster == n.Cluster && a.Leader == a.Node }) {
		return Report{}, decline(failed("the cluster of this directory has a leader, so there is nothing to recover, and a recovery would stop %s: "+
			"start the node as usual; to rehearse, restore a backup instead of copying a directory", peerinfo.JoinNames(report.Stops)))
	}
	report.Members = []Survivor{{ID: string(n.Node), Name: n.Title(), Peer: n.Peer, Term: n.End.Term, Index: n.End.Index}}
	for _, m := range peerinfo.Members(n.Profiles) {
		if m.ID != n.Node {
			report.Members = append(report.Members, n.examine(m, n.answerOf(m, answers)))
		}
	}
	report.sort()
	return report, Action{Kind: Freeze, Save: func(id *datadir.Identity) {
		plan := datadir.RecoveryPlan{Attempt: 1, Survivors: []transport.NodeID{id.Node}}
		if id.Recovery != nil {
			plan.Attempt = id.Recovery.Attempt + 1
		}
		id.Recovery = &plan
		id.Removed, id.CoveredBy = false, ""
	}}
}
