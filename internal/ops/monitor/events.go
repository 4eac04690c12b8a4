package monitor

import (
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

// changes returns how the members and their leader have changed between two statuses.
func changes(now time.Time, before, after node.Status) (events []Event) {
	add := func(level Level, format string, args ...any) {
		events = append(events, Event{now.UnixMilli(), level, fmt.Sprintf(format, args...)})
	}
	if before.Cluster != "" && after.Cluster != "" && after.Cluster != before.Cluster {
		add(Bad, "Cluster %.8s has replaced cluster %.8s: it was restored, recovered or formed again", after.Cluster, before.Cluster)
	}
	for _, m := range after.Members {
		old, known := find(before, m.ID)
		switch {
		case !known && IsObserver(m):
			add(Info, "%s joined as observer %.8s", m.Name, m.ID)
		case !known:
			add(Info, "%s joined as member %.8s", m.Name, m.ID)
		case old.Voter && IsObserver(m):
			add(Info, "%s has given up its vote and is an observer", m.Name)
		}
		if m.Voter && !old.Voter && len(before.Members) > 0 {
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
	if leader := leaderOf(after); leader.ID != "" && !sameLeader(before, after) {
		add(Good, "%s leads in term %d", leader.Name, leader.Term)
	}
	return events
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
