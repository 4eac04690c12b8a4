package monitor

import (
	"fmt"

	"github.com/quorate/quorate/node"
)

// DescribeVoters returns the number of voters of a cluster with its effect, or "" if the cluster has none.
func DescribeVoters(s node.Status) string {
	voters := 0
	for _, m := range s.Members {
		if m.Voter {
			voters++
		}
	}
	switch {
	case s.Voters == 0:
		return ""
	case voters < s.Voters && voters == 1:
		return fmt.Sprintf("set to %d; new members get a vote, unless you run members set-voters 1", s.Voters)
	case voters < s.Voters && voters == 2:
		return fmt.Sprintf("set to %d; new members get a vote. Two voters survive no failure: before you stop one, add a third, or run members set-voters 1", s.Voters)
	case voters < s.Voters:
		return fmt.Sprintf("set to %d; new members get a vote", s.Voters)
	case voters > s.Voters:
		return fmt.Sprintf("set to %d; %d members still vote", s.Voters, voters)
	}
	return fmt.Sprintf("set to %d; further members are standbys", s.Voters)
}
