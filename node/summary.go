package node

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/base/sorting"
	"github.com/quorate/quorate/internal/cluster/clusterpolicy"
	"github.com/quorate/quorate/internal/cluster/peerinfo"
	"github.com/quorate/quorate/internal/replication/transport"
)

// describe returns the state of the cluster in a sentence, such as "3 of 3 voters answer, n2 leads, 1 more may fail".
// It names the voters that answer but cannot serve, the members that are rejected or do not resolve, and a voter whose
// election timeout delays a failover.
func (s Status) describe() string {
	parts := []string{s.describeVoters()}
	if !s.FrozenAt.IsZero() {
		parts = append(parts, "frozen at "+s.FrozenAt.Format(time.RFC3339)+": no triggers, tasks, expiry or backups")
	}
	for _, class := range []Failure{FailureUnresolved, FailureRejected} {
		if names := s.failing(class); names != nil {
			parts = append(parts, peerinfo.DescribeFailure(transport.Failure(class), names...))
		}
	}
	if slowest := s.slowestVoter(); slowest != nil {
		timeout := time.Duration(slowest.ElectionTimeoutMS) * time.Millisecond
		parts = append(parts, fmt.Sprintf("the election timeouts differ, and the longest decides a failover: %v on %s", timeout, cmp.Or(slowest.Name, slowest.ID)))
	}
	return strings.Join(parts, "; ")
}

// failing returns the sorted names of the members whose contact has failed in one way, without observers and
// stopped standbys.
func (s Status) failing(class Failure) (names []string) {
	for _, m := range s.Members {
		if m.Failure == class && !m.isObserver() && !s.isStoppedStandby(m) {
			names = append(names, cmp.Or(m.Name, m.ID))
		}
	}
	slices.Sort(names)
	return names
}

// slowestVoter returns the voter with the longest election timeout; nil if all known timeouts are equal. A voter refuses
// to vote until its own timeout has passed.
func (s Status) slowestVoter() *Member {
	voters := slices.DeleteFunc(slices.Clone(s.Members), func(m Member) bool { return !m.Voter || m.ElectionTimeoutMS == 0 })
	sorting.Stable(voters, func(a, b Member) int { return cmp.Compare(b.ElectionTimeoutMS, a.ElectionTimeoutMS) })
	if len(voters) == 0 || voters[0].ElectionTimeoutMS == voters[len(voters)-1].ElectionTimeoutMS {
		return nil
	}
	return &voters[0]
}

func (s Status) describeVoters() string {
	leader := s.Leader
	for _, m := range s.Members {
		switch {
		case m.ID != s.Leader:
		case !m.Reached:
			leader = "" // lost, and the others have not noticed yet
		case m.Name != "":
			leader = m.Name
		}
	}
	for _, m := range s.Members {
		if m.Reached && m.Role == Leader && m.Term > s.Term {
			leader = cmp.Or(m.Name, m.ID) // the node that was asked has not heard of it
		}
	}
	voters, reached := s.countVoters()
	answer := fmt.Sprintf("%d of %d voters answer", reached, voters)
	if names := s.notReadyVoters(); len(names) > 0 {
		answer += " but " + peerinfo.JoinNames(names) + " cannot serve"
	}
	switch spare := s.Tolerance(); {
	case voters == 0:
		return cmp.Or(s.NotReady, "the cluster has not formed yet")
	case spare < 0:
		return fmt.Sprintf("%d of %d voters answer: there is no majority", reached, voters)
	case leader == "":
		return fmt.Sprintf("%d of %d voters answer, there is no leader", reached, voters)
	case spare == 0:
		return fmt.Sprintf("%s, %s leads, none may fail", answer, leader)
	default:
		return fmt.Sprintf("%s, %s leads, %d more may fail", answer, leader, spare)
	}
}

// Tolerance returns how many more voters may fail; -1 if no majority answers. A voter that answers but
// cannot serve counts as failed, so the result is 0 during an election.
func (s Status) Tolerance() int {
	voters, reached := s.countVoters()
	if voters == 0 || clusterpolicy.MajorityLost(voters, reached) {
		return -1
	}
	spare := reached - (voters/2 + 1)
	return max(spare-len(s.notReadyVoters()), 0)
}

// notReadyVoters returns the sorted names of the voters that answer but cannot serve.
func (s Status) notReadyVoters() (names []string) {
	for _, m := range s.Members {
		if m.Voter && m.Reached && m.NotReady != "" {
			names = append(names, cmp.Or(m.Name, m.ID))
		}
	}
	slices.Sort(names)
	return names
}

func (s Status) countVoters() (voters, reached int) {
	for _, m := range s.Members {
		if m.Voter {
			voters++
			if m.Reached {
				reached++
			}
		}
	}
	return voters, reached
}

// standbyLagMax is how many entries a standby may be behind: what a busy cluster writes while it is
// asked for its status.
const standbyLagMax = 1000

// roleOf returns the role of a member in its cluster: "leader", "voter", "observer", "learner" or "standby". A member without
// a vote is a standby if the cluster needs no more voters, unless it is catching up.
func (s Status) roleOf(m Member) string {
	if m.Voter && m.Reached && m.ID == s.Leader {
		return "leader"
	}
	if m.Voter {
		return "voter"
	}
	if m.NeverVote {
		return "observer"
	}
	// Without a leader no member can serve, so NotReady then says nothing about this member.
	caughtUp := m.AppliedIndex > 0 && m.Lag <= standbyLagMax && (m.NotReady == "" || !s.reachesLeader())
	if caughtUp && s.hasEnoughVoters() || s.isStoppedStandby(m) {
		return "standby"
	}
	return "learner"
}

// reachesLeader reports whether a majority answers, and so does the leader that the node follows.
func (s Status) reachesLeader() bool {
	return s.Tolerance() >= 0 && slices.ContainsFunc(s.Members, func(m Member) bool { return m.ID == s.Leader && m.Reached })
}

// hasEnoughVoters reports whether the cluster would leave one more member without a vote.
func (s Status) hasEnoughVoters() bool {
	voters, _ := s.countVoters()
	if s.Voters == 0 {
		return voters >= 3 && voters%2 == 1 // below level 5, members are promoted in pairs from there
	}
	return voters >= s.Voters
}

// isStoppedStandby reports whether a member is silent and not needed, as after scaling down. Nothing waits for it.
func (s Status) isStoppedStandby(m Member) bool {
	isSilent := !m.Reached && m.Failure != FailureRejected && !m.Unstartable
	return isSilent && !m.Voter && !m.NeverVote && s.Voters > 0 && s.hasEnoughVoters()
}
