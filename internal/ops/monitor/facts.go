package monitor

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate/node"
)

// Fact is a labeled line about a cluster. It states figures and progress; what is wrong stands in Status.Attention.
type Fact struct {
	Label string `json:"label"`
	Text  string `json:"text"`
}

// factsOf returns the facts in a status, those that change fastest first.
func factsOf(now time.Time, s node.Status) (facts []Fact) {
	add := func(label, text string) {
		if text != "" {
			facts = append(facts, Fact{label, text})
		}
	}
	add("waiting", describeWaiters(s.Members))
	if len(s.Members) > 0 && leaderOf(s).ID == "" {
		add("jobs", "unknown without a leader")
	}
	for _, line := range DescribeJobs(allWork(s)) {
		add("job", line)
	}
	for _, line := range DescribeJobs(slices.DeleteFunc(slices.Clone(s.Jobs), func(j node.JobStatus) bool { return !hasBacklog(j) })) {
		add("backlog", line)
	}
	add("backups", cmp.Or(describeNewest(s.Backups), describeNoBackups(s)))
	add("window", describeWindow(now, s.Backups))
	if s.LeaderReason != "" || s.Name != "" { // the demo has a status of no node while all of them are down
		add("election", cmp.Or(s.LeaderReason, s.Name+" has seen no change of leader"))
	}
	if s.FrozenAt.IsZero() { // a frozen copy admits no members
		add("voters", DescribeVoters(s))
	}
	if s.Level > 0 { // a node without a cluster has no level
		add("level", fmt.Sprint(s.Level))
	}
	add("data", DescribeChecks(s))
	return facts
}

// describeNoBackups says why a status has no backups.
func describeNoBackups(s node.Status) string {
	switch {
	case !s.FrozenAt.IsZero():
		return "a frozen copy makes none"
	case len(s.Members) == 0:
		return "unknown until the node knows its members"
	}
	return "no member has a schedule; see --backup-to"
}

// hasBacklog reports whether a job is a schedule or an outbox with rows that wait.
func hasBacklog(j node.JobStatus) bool { return j.Backlog > 0 }

// describeWaiters returns "" if no member reports its waiters.
func describeWaiters(members []node.Member) string {
	blocked, watchers, known := 0, 0, false
	for _, m := range members {
		blocked += m.Usage.Blocked
		watchers += m.Usage.Watchers
		known = known || m.Usage != node.Usage{}
	}
	if !known {
		return ""
	}
	return counted(blocked, "blocked call") + ", " + counted(watchers, "watcher")
}

func counted(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// allWork returns the jobs of the leader that have progress and no backlog, and the unfinished indexes, backfills and migrations for which it reports none.
func allWork(s node.Status) []node.JobStatus {
	if len(s.Members) == 0 {
		return nil // the empty state of a new node has filled nothing, which says nothing about its cluster
	}
	work := slices.DeleteFunc(slices.Clone(s.Jobs), func(j node.JobStatus) bool { return j.Phase == "" || hasBacklog(j) })
	for _, fill := range fillsOf(s) {
		if !hasJob(work, fill) {
			work = append(work, fill)
		}
	}
	return work
}
