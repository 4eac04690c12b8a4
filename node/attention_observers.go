package node

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/quorate/quorate/internal/cluster/peerinfo"
)

// The rules of concernRules for members with Config.NeverVote.

// eachButObservers applies a rule to all members but the observers, whose trouble is no trouble of the cluster.
func eachButObservers(find func(*Status, *Member) []Concern) func(*Status) []Concern {
	return eachMember(func(s *Status, m *Member) []Concern {
		if m.isObserver() {
			return nil
		}
		return find(s, m)
	})
}

// observerImpaired reports the first trouble of an observer that runs. One that is gone needs no attention.
func observerImpaired(s *Status, m *Member) []Concern {
	if !m.isObserver() {
		return nil
	}
	if m.Failure == FailureRejected {
		return []Concern{{Cause: m.Error, Next: correctCredentials}}
	}
	if !m.Reached {
		return nil
	}
	all := slices.Concat(diskFull(s, m), notReady(s, m), behind(s, m), diskLow(s, m), clockApart(s, m))
	return all[:min(len(all), 1)]
}

// voteKept says why a voter with Config.NeverVote still votes. It follows the conditions of package membership.
func voteKept(s *Status, m *Member) []Concern {
	if !m.NeverVote || !m.Voter {
		return nil
	}
	votersWanted := min(3, cmp.Or(s.Voters, 3))
	var failing []string
	for _, other := range s.Members {
		if other.Voter && other.ID != m.ID && (!other.Reached || other.NotReady != "") {
			failing = append(failing, other.Name)
		}
	}
	reason, next := "the change is under way", "Wait a few seconds. A leader first hands over, after ten election timeouts."
	switch voters, _ := s.countVoters(); {
	case failing != nil:
		reason, next = peerinfo.JoinNames(failing)+" cannot serve", "Start, repair or remove "+peerinfo.JoinNames(failing)+"."
	case voters <= votersWanted:
		reason, next = "fewer than three voters would remain", "Add nodes without --never-vote, or restart it without that setting."
		if others := voters - 1; others > 0 && s.Voters > 0 {
			next += fmt.Sprintf(" To continue with the other voters alone, run `quorate members set-voters %d` before you stop it.", others)
		}
	}
	return []Concern{{Cause: m.Name + " has --never-vote, but keeps its vote: " + reason, Next: next}}
}
