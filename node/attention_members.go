package node

import (
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/cluster/peerinfo"
	"github.com/quorate/quorate/internal/text/notation"
)

// The rules of concernRules for the members: who leads, answers and serves.

// behindEntries is more than the log of a leader usually has since its snapshot.
const behindEntries = 10_000

// The next steps for members that may well be running.
const (
	correctCredentials = "Correct the credentials: " + peerinfo.CredentialsAdvice + ". A node reads changed files without a restart."
	checkNames         = "Check the names and the name servers, and start any node that has stopped. A name that does not resolve is no proof that its node is lost."
)

// eachMember applies a rule to all members.
func eachMember(find func(*Status, *Member) []Concern) func(*Status) []Concern {
	return func(s *Status) (all []Concern) {
		for i := range s.Members {
			for _, c := range find(s, &s.Members[i]) {
				c.Member = s.Members[i].Name
				all = append(all, c)
			}
		}
		return all
	}
}

// leading returns the member that leads the newest term; nil if there is none, or no majority answers.
func (s *Status) leading() (leader *Member) {
	if s.Tolerance() < 0 {
		return nil
	}
	for i, m := range s.Members {
		if m.Role == Leader && (leader == nil || m.Term > leader.Term) {
			leader = &s.Members[i]
		}
	}
	return leader
}

func noMajority(s *Status) []Concern {
	if s.Tolerance() >= 0 {
		return nil
	}
	cause, next := s.describe(), "Start the missing voters again, and check the network between them."
	switch voters, _ := s.countVoters(); {
	case voters == 0 && s.NeverVote:
		return nil // an observer that waits to join knows nothing of the cluster
	case voters == 0:
		cause = "the node knows no voters"
		next = "Start the other nodes in --join, and check that they reach the peer port of this node and have the same credentials. " +
			"If the cluster is new, then run init. If it has had data, do not: start a member that has the data, or restore a backup."
	case s.failing(FailureRejected) != nil:
		next = correctCredentials
	case s.failing(FailureUnresolved) != nil:
		next = checkNames
		if s.IfLostForGood != "" {
			next += " If the voters are permanently lost: " + s.IfLostForGood
		}
	case s.IfLostForGood != "":
		next = "Start them again. If they are permanently lost: " + s.IfLostForGood
	}
	if slices.ContainsFunc(s.Members, func(m Member) bool { return m.Unstartable }) {
		next = unstartableAdvice
	}
	return []Concern{{Cause: cause, Next: next}}
}

func noLeader(s *Status) []Concern {
	if s.Tolerance() < 0 || s.leading() != nil {
		return nil
	}
	return []Concern{{
		Cause: "there is no leader, so calls wait or fail",
		Next:  "An election takes seconds. If it takes longer, check the disks of the voters and the network between them.",
	}}
}

func noneServes(s *Status) []Concern {
	if s.leading() == nil || slices.ContainsFunc(s.Members, func(m Member) bool { return m.Reached && m.NotReady == "" }) {
		return nil
	}
	return []Concern{{Cause: s.leading().Name + " leads, but no member can serve", Next: "Remove the cause that the leader reports."}}
}

func unreached(s *Status, m *Member) []Concern {
	if m.Reached {
		return nil
	}
	if m.Unstartable {
		return []Concern{{Cause: m.Error, Next: unstartableAdvice}}
	}
	c := Concern{Cause: m.Error, Next: "Start it, or check the network."}
	if c.Cause == "" {
		c.Cause = m.Name + " does not answer"
	}
	if s.isStoppedStandby(*m) {
		c.Next = "It is a standby, so the cluster does not depend on it, and forgets it after --replace-after. Start it, or run `quorate members remove " + m.ID + "`."
		return []Concern{c}
	}
	switch m.Failure {
	case FailureRejected:
		c.Next = correctCredentials
	case FailureUnresolved:
		c.Next = checkNames
	}
	if s.Tolerance() >= 0 && m.Failure != FailureRejected {
		c.Next += " " + s.adviseReplacement(m)
	}
	return []Concern{c}
}

// adviseReplacement says what happens, or what to do, if a member does not return.
func (s *Status) adviseReplacement(lost *Member) string {
	remove := "run `quorate members remove " + lost.ID + "`."
	var standbys []string
	for _, m := range s.Members {
		if !lost.Voter || !m.Reached || m.Voter || m.NeverVote {
			continue
		}
		if m.Name == lost.Name {
			return "A new node with its name has joined, and replaces it as soon as it has caught up."
		}
		if s.roleOf(m) == "standby" {
			standbys = append(standbys, m.Name)
		}
	}
	const orNow = " replaces it after --replace-after. If it is permanently lost, and no new node gets its name, you need not wait: "
	switch len(standbys) {
	case 0:
		return "If it is permanently lost, add a new node and " + remove
	case 1:
		return "The standby " + standbys[0] + orNow + remove
	}
	return "One of the standbys " + peerinfo.JoinNames(standbys) + orNow + remove
}

func notReady(s *Status, m *Member) []Concern {
	// A node without a cluster does not return by itself. The summary has its reason, and noMajority the next step, unless the node
	// is an observer.
	if voters, _ := s.countVoters(); m.NotReady == "" || voters == 0 && !s.NeverVote {
		return nil
	}
	return []Concern{{Cause: m.Name + " cannot serve: " + m.NotReady, Next: "It returns by itself when the cause ends. If the cause lasts, read its log."}}
}

func behind(_ *Status, m *Member) []Concern {
	if m.Lag <= behindEntries {
		return nil
	}
	return []Concern{{Cause: fmt.Sprintf("%s is %d log entries behind", m.Name, m.Lag), Next: "If the number does not fall, check its disk and its network."}}
}

func toSeconds(t time.Time) string { return notation.FormatTime(t.Truncate(time.Second)) }
