package nodeinfo

import "strings"

// LeaderFunc returns the Redis address of the leader, or "" if the node does not know it. The node embeds it, like
// a DescentFunc.
type LeaderFunc func() string

func (f LeaderFunc) leaderRESP() string { return f() }

// leaderField is in the answer to QUORATE CLUSTER if the node knows the leader's address. It has the form of the
// fields of a Descent.
const leaderField = ":leader="

// Fields returns the fields that tell clients the leader's address.
func (f LeaderFunc) Fields() []string {
	if addr := f(); addr != "" {
		return []string{leaderField + addr}
	}
	return nil
}

// LeaderIn returns the leader's address in a field, and false if it is another field.
func LeaderIn(field string) (addr string, ok bool) { return strings.CutPrefix(field, leaderField) }
