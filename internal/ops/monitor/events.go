package monitor

import (
	"cmp"
	"fmt"
	"time"

	"github.com/quorate/quorate/node"
)

// Level says whether an event is good or bad news.
type Level string

// The levels.
const (
	Info Level = "info"
	Good Level = "good"
	Bad  Level = "bad"
)

// Event is a change of a cluster.
type Event struct {
	// Time is when it was seen, in milliseconds since 1970.
	Time  int64  `json:"time"`
	Level Level  `json:"level"`
	Text  string `json:"text"`
}

// roster remembers the members and their leader, to report their changes. The zero value knows nothing.
type roster struct {
	// cluster is the id of the last cluster, and leader the last member that has led it.
	cluster string
	leader  node.Member
	// current is the last status of a node that could serve. Any other node may know no members, those with which the cluster
	// began, or those of the log entry that it has reached, and would report old changes as it catches up.
	current node.Status
}

// observe returns how the members and their leader have changed.
func (r *roster) observe(now time.Time, s node.Status) (events []Event) {
	add := func(level Level, format string, args ...any) {
		events = append(events, Event{now.UnixMilli(), level, fmt.Sprintf(format, args...)})
	}
	if r.cluster != "" && s.Cluster != "" && s.Cluster != r.cluster {
		add(Bad, "Cluster %.8s has replaced cluster %.8s: it was restored, recovered or formed again", s.Cluster, r.cluster)
	}
	r.cluster = cmp.Or(s.Cluster, r.cluster)
	if s.NotReady == "" && s.Role != node.Stopped && len(s.Members) > 0 {
		if len(r.current.Members) > 0 {
			compareMembers(r.current, s, add)
		}
		r.current = s
	}
	// A leader that was only out of reach has not changed.
	if leader := leaderOf(s); leader.ID != "" && (leader.ID != r.leader.ID || leader.Term != r.leader.Term) {
		add(Good, "%s leads in term %d", leader.Name, leader.Term)
		r.leader = leader
	}
	return events
}

// compareMembers calls add for each change of the members.
func compareMembers(before, after node.Status, add func(level Level, format string, args ...any)) {
	for _, m := range after.Members {
		old, known := find(before, m.ID)
		switch {
		case !known && IsObserver(m):
			add(Info, "%s joined as observer %.8s", m.Name, m.ID)
		case !known:
			add(Info, "%s joined as member %.8s", m.Name, m.ID)
		case old.Voter && IsObserver(m):
			add(Info, "%s has given up its vote and is an observer", m.Name)
		case old.Voter && !m.Voter:
			add(Info, "%s has given up its vote and is a standby", m.Name)
		}
		switch {
		case !m.Voter || old.Voter:
		case known && RoleOf(before, old) == "standby":
			add(Good, "%s was a standby and now votes", m.Name)
		default:
			add(Good, "%s has caught up and votes", m.Name)
		}
	}
	for _, old := range before.Members {
		switch _, stays := find(after, old.ID); {
		case stays:
		case IsObserver(old):
			add(Info, "Observer %.8s (%s) was forgotten", old.ID, old.Name)
		default:
			add(Info, "Member %.8s (%s) was removed", old.ID, old.Name)
		}
	}
}

// sameLeader reports whether one member leads in both statuses, in the same term.
func sameLeader(before, after node.Status) bool {
	old, leader := leaderOf(before), leaderOf(after)
	return leader.ID != "" && leader.ID == old.ID && leader.Term == old.Term
}

func find(s node.Status, id string) (node.Member, bool) {
	for _, m := range s.Members {
		if m.ID == id {
			return m, true
		}
	}
	return node.Member{}, false
}

// leaderOf returns the member that says it leads the newest term; the zero value if there is none.
func leaderOf(s node.Status) (leader node.Member) {
	for _, m := range s.Members {
		if m.Reached && m.Role == node.Leader && m.Term > leader.Term {
			leader = m
		}
	}
	return leader
}
