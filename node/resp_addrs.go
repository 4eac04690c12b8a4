package node

import (
	"slices"

	"github.com/quorate/quorate/internal/bridge"
)

// The servers find these methods at run time.
var _ bridge.Member = (*Node)(nil)

// RESPAddrs returns Config.RESP of all members that have it, voters first; none until the node knows
// them. Package respapi reports them to clients, which must learn of a new member before the last member
// that they know is removed.
func (n *Node) RESPAddrs() []string {
	if len(n.replica.Members()) == 0 {
		return nil // those with which the cluster began may have been replaced
	}
	var voters, others []string
	for _, m := range n.Members() {
		switch {
		case m.RESP == "":
		case m.Voter:
			voters = append(voters, m.RESP)
		default:
			others = append(others, m.RESP)
		}
	}
	return slices.Concat(voters, others)
}
