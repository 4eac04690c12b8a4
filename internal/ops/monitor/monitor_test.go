package monitor_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/ops/monitor"
	"github.com/quorate/quorate/node"
)

// cluster returns the status of members, which are written as a name and a letter: leader, voter, learner (c, for
// catching up), lost (x), a voter that cannot serve (a, for ailing), observer, or an observer that is gone (g).
func cluster(term uint64, members ...string) (s node.Status) {
	for _, text := range members {
		name, state := text[:2], text[2]
		m := node.Member{ID: name, Name: name, Voter: state != 'c', Reached: state != 'x', Term: term}
		if state == 'l' {
			m.Role, s.Leader = node.Leader, name
		}
		if state == 'a' {
			m.NotReady = "its disk is full"
		}
		if state == 'o' || state == 'g' {
			m.Voter, m.NeverVote, m.Reached = false, true, state == 'o'
		}
		s.Members = append(s.Members, m)
	}
	return s
}

// observe adds to a status what needs attention, as a node does, and shows it to a monitor.
func observe(m *monitor.Monitor, now time.Time, s node.Status) monitor.View {
	s.Attention = s.Concerns()
	return m.Observe(now, s)
}

func TestMonitor_Events(t *testing.T) {
	var m monitor.Monitor
	const noLeader = "there is no leader, so calls wait or fail"
	noMajority := monitor.Describe(cluster(2, "n1x", "n2v", "n3x"))
	seen := 0
	for i, step := range []struct {
		status node.Status
		health string
		events []string
	}{
		{cluster(1, "n1l", "n2v", "n3v"), "ok", []string{"Started monitoring: 3 of 3 voters answer, n1 leads, 1 more may fail"}},
		{cluster(1, "n1l", "n2v", "n3v"), "ok", nil},
		{cluster(1, "n1x", "n2v", "n3v"), "down", []string{noLeader, "n1 does not answer"}},
		{cluster(2, "n1x", "n2l", "n3v"), "degraded", []string{"n2 leads in term 2", "Resolved: " + noLeader}},
		{cluster(2, "n1x", "n2v", "n3x"), "down", []string{noMajority, "n3 does not answer"}},
		{cluster(3, "n1x", "n2l", "n3v"), "degraded", []string{"n2 leads in term 3", "Resolved: " + noMajority, "Resolved: n3 does not answer"}},
		{cluster(3, "n1x", "n2l", "n3v", "n4c"), "degraded", []string{"n4 joined as member n4"}},
		{cluster(3, "n2l", "n3v", "n4v"), "ok", []string{"n4 has caught up and votes", "Member n1 (n1) was removed", "Resolved: n1 does not answer"}},
		{cluster(3, "n2l", "n3a", "n4v"), "degraded", []string{"n3 cannot serve: its disk is full"}},
		{cluster(3, "n2l", "n3v", "n4v"), "ok", []string{"Resolved: n3 cannot serve: its disk is full"}},
		{cluster(4, "n2a", "n3a", "n4l"), "degraded", []string{"n4 leads in term 4"}},
		{cluster(4, "n2v", "n3v", "n4l", "a1o"), "ok", []string{"a1 joined as observer a1"}},
		{cluster(4, "n2v", "n3v", "n4l", "a1g"), "ok", nil},
		{cluster(4, "n2o", "n3v", "n4l"), "ok", []string{"n2 has given up its vote and is an observer", "Observer a1 (a1) was forgotten"}},
	} {
		view := observe(&m, time.Unix(int64(i), 0), step.status)
		var texts []string
		for _, e := range view.Events[seen:] {
			texts = append(texts, e.Text)
		}
		if seen = len(view.Events); view.Health != step.health || !slices.Equal(texts, step.events) {
			t.Errorf("step %d: %s with %q, want %s with %q", i, view.Health, texts, step.health, step.events)
		}
	}
}

// eventsAbout returns the texts of the events of some statuses that match a pattern.
func eventsAbout(pattern string, statuses ...node.Status) (texts []string) {
	var m monitor.Monitor
	var view monitor.View
	for i, s := range statuses {
		view = observe(&m, time.Unix(int64(i), 0), s)
	}
	for _, e := range view.Events {
		if regexp.MustCompile(pattern).MatchString(e.Text) {
			texts = append(texts, e.Text)
		}
	}
	return texts
}

// A node that starts knows no members, then the first ones, and then each later set in its log.
func TestMonitor_NodeCatchesUp_ReportsNoOldChanges(t *testing.T) {
	behind := func(members ...string) node.Status {
		s := cluster(2, members...)
		s.NotReady, s.Indexes = "it is applying its log", []node.IndexStatus{{Name: "city", Phase: "waiting"}}
		return s
	}
	got := eventsAbout("joined|vote|removed|city", node.Status{Cluster: "c"}, behind("n1x", "n2l", "n3v"), behind("n1x", "n2l", "n3v", "n4c"),
		cluster(2, "n2l", "n3v", "n4v"), behind("n2l", "n3v", "n4v", "n5c"), cluster(2, "n2l", "n3v", "n4v", "n5c"))
	if want := []string{"n5 joined as member n5"}; !slices.Equal(got, want) {
		t.Errorf("the events are %q, want %q", got, want)
	}
}

func TestMonitor_VoteMoves_BothMembersHaveAnEvent(t *testing.T) {
	before, after := cluster(1, "n1l", "n2v", "n3v", "n4c"), cluster(1, "n1l", "n2v", "n3c", "n4v")
	before.Members[3].AppliedIndex = 1
	got := eventsAbout("^n[34]", before, after)
	if want := []string{"n3 has given up its vote and is a standby", "n4 was a standby and now votes"}; !slices.Equal(got, want) {
		t.Errorf("the events are %q, want %q", got, want)
	}
}

func TestMonitor_LeaderOutOfReach_IsNoElection(t *testing.T) {
	if got := eventsAbout("leads in term", cluster(1, "n1l", "n2v", "n3v"), cluster(1, "n1x", "n2v", "n3v"), cluster(1, "n1l", "n2v", "n3v")); got != nil {
		t.Errorf("the events are %q", got)
	}
}

// A member that takes over has no times, or those of its last turn, and has met no error yet.
func TestMonitor_Backups_TakeoverIsNoEvent(t *testing.T) {
	with := func(b node.BackupStatus) node.Status {
		s := cluster(1, "n1l")
		s.Time, s.UptimeMS, s.Backups = time.Unix(1e6, 0), 1e9, &b
		return s
	}
	old, recent := time.Unix(1, 0), time.Unix(1e6, 0)
	failing := with(node.BackupStatus{Member: "n1", Last: recent, Error: "no"})
	got := eventsAbout("backups|archived", failing, with(node.BackupStatus{Member: "n1", Unchecked: true}),
		with(node.BackupStatus{Member: "n1", Unchecked: true, Last: old, Archived: old}), failing)
	if want := []string{"backups are failing on n1: no"}; !slices.Equal(got, want) {
		t.Errorf("the events are %q, want %q", got, want)
	}
}

func TestMonitor_AnotherCluster(t *testing.T) {
	var m monitor.Monitor
	status := cluster(1, "n1l")
	status.Cluster = "old"
	observe(&m, time.Unix(0, 0), status)
	status.Cluster = "new"
	if events := observe(&m, time.Unix(1, 0), status).Events; len(events) != 2 || !strings.HasPrefix(events[1].Text, "Cluster new has replaced cluster old") {
		t.Errorf("the events are %v", events)
	}
}

func TestMonitor_Backups_ElectionIsNoEvent(t *testing.T) {
	var m monitor.Monitor
	status := cluster(1, "n1v")
	status.Backups = &node.BackupStatus{Error: "no member makes backups"}
	observe(&m, time.Unix(0, 0), cluster(1, "n1v"))
	observe(&m, time.Unix(1, 0), status)
	status = cluster(2, "n1l")
	status.Backups = &node.BackupStatus{Member: "n1"}
	if events := observe(&m, time.Unix(2, 0), status).Events; len(events) != 4 || events[2].Text != "n1 leads in term 2" || strings.Contains(fmt.Sprint(events), "backups") {
		t.Errorf("the events are %v", events)
	}
}

// A member that restarts or was away must cause no spike.
func TestMonitor_Samples(t *testing.T) {
	var m monitor.Monitor
	var view monitor.View
	for i, writes := range [][2]uint64{{100, 500}, {120, 540}, {140, 3}, {160, 0}, {180, 900}, {200, 920}} {
		s := cluster(1, "n1l", "n2v")
		for j, count := range writes {
			if count > 0 {
				s.Members[j].Calls = node.Calls{Writes: count, Durations: []uint64{0, count}}
			}
		}
		view = observe(&m, time.Unix(int64(2*i), 0), s)
	}
	var rates []float32
	for _, s := range view.Samples {
		rates = append(rates, s.Writes)
	}
	if want := []float32{30, 10, 10, 10, 20}; !slices.Equal(rates, want) || view.Samples[0].P50 != 0.075 || view.Members[1].Rate != 10 {
		t.Errorf("the view is %+v, want the rates %v", view, want)
	}
}

func TestMonitor_KeepsOnlyTheNewest(t *testing.T) {
	var m monitor.Monitor
	var view monitor.View
	for i := range uint64(2000) {
		view = observe(&m, time.Unix(int64(i), 0), cluster(i+1, "n1l"))
	}
	if len(view.Samples) != monitor.SamplesMax || len(view.Events) != monitor.EventsMax || view.Events[monitor.EventsMax-1].Text != "n1 leads in term 2000" {
		t.Errorf("there are %d samples and the events %v", len(view.Samples), view.Events)
	}
}

// Scripts read these fields in the output of top.
func TestMonitor_ReleasedFields(t *testing.T) {
	status := cluster(1, "n1l", "n2v", "n3v")
	status.Backups = &node.BackupStatus{Member: "n1", Error: "a\nb", Refused: true}
	if view := observe(new(monitor.Monitor), time.Unix(0, 0), status); view.Health != "ok" || view.Backups != "made by n1, none yet; refused: a; b" {
		t.Errorf("the health is %s, and the backups are %q", view.Health, view.Backups)
	}
	if view := observe(new(monitor.Monitor), time.Unix(0, 0), cluster(1, "n1l", "n2c")); view.Health != "degraded" {
		t.Errorf("with a learner the health is %s", view.Health)
	}
}
