package monitor_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/ops/monitor"
	"github.com/quorate/quorate/node"
)

func TestMonitor_EachKind_BeginsAndEnds(t *testing.T) {
	outages := 0
	for kind, severity := range node.ConcernKinds() {
		var m monitor.Monitor
		well := cluster(1, "n1l")
		well.Time = time.Unix(1, 0)
		troubled := well
		troubled.Attention = []node.Concern{{Kind: kind, Severity: severity, Cause: "cause", Detail: "detail"}}
		m.Observe(well.Time, well)
		during, after := m.Observe(well.Time, troubled), m.Observe(well.Time, well)
		if e := after.Events; during.Health == "degraded" || after.Health != "ok" || len(e) != 3 || e[1].Text != "cause: detail" || e[2].Text != "Resolved: cause" {
			t.Errorf("%s: the health is %s and then %s, with the events %v", kind, during.Health, after.Health, e)
		}
		if during.Health == "down" {
			outages++
		}
	}
	if outages != 3 {
		t.Errorf("%d kinds are outages, want 3", outages)
	}
}

// Figures and errors change, a member falls silent and the leader changes, while the conditions last.
func TestMonitor_LastingCondition_IsOneEvent(t *testing.T) {
	var m monitor.Monitor
	var view monitor.View
	for i, s := range []node.Status{
		cluster(1, "n1l", "n2v", "n3v"), cluster(1, "n1l", "n2v", "n3x"), cluster(1, "n1l", "n2v", "n3v"),
		cluster(2, "n1v", "n2v", "n3v"), cluster(2, "n1v", "n2l", "n3v"), cluster(2, "n1v", "n2l", "n3v"),
	} {
		now := time.Unix(int64(i), 0)
		if n3 := &s.Members[2]; n3.Reached {
			n3.Usage = node.Usage{FreeBytes: int64(100 - i), DiskBytes: 1000}
			n3.Integrity.Damage = &node.Damage{Kind: "contents"}
		}
		if s.Leader != "" {
			s.Backups = &node.BackupStatus{Member: "n1", Error: now.String()}
			s.Jobs = []node.JobStatus{{Name: "first", Error: "no", FailingSince: now}, {Name: "second", Error: "no", FailingSince: now}}
		}
		if i == 5 {
			s.Jobs = s.Jobs[1:]
		}
		view = observe(&m, now, s)
	}
	for text, want := range map[string]int{"damage": 1, "low on space": 1, "backups": 1, "job second": 1, "job first": 2} {
		if got := slices.DeleteFunc(slices.Clone(view.Events), func(e monitor.Event) bool { return !strings.Contains(e.Text, text) }); len(got) != want {
			t.Errorf("the events with %q are %v, want %d", text, got, want)
		}
	}
}

func TestMonitor_Start_IsNoBadNews(t *testing.T) {
	var m monitor.Monitor
	badNews := func(s node.Status) (bad []monitor.Event) {
		events := slices.Clone(observe(&m, time.Unix(1, 0), s).Events)
		return slices.DeleteFunc(events, func(e monitor.Event) bool { return e.Level != monitor.Bad })
	}
	// The cluster forms, elects a leader, and applies its log.
	applying := cluster(1, "n1l")
	applying.Members[0].NotReady = "it is applying its log"
	for i, s := range []node.Status{{}, {}, cluster(1, "n1v"), applying, cluster(1, "n1l")} {
		if bad := badNews(s); len(bad) > 0 {
			t.Fatalf("status %d causes %v", i, bad)
		}
	}
	if bad := badNews(cluster(2, "n1v")); len(bad) != 1 {
		t.Errorf("the loss of the leader causes %v", bad)
	}
}

// A new leader finds failing jobs and wrong rows only after a while.
func TestMonitor_NewLeader_ResolvesNothingThatItHasNotSeen(t *testing.T) {
	for _, kind := range []string{"job_failing", "duplicate_keys", "table_omitted", "invalid_rows"} {
		severity, isKind := node.ConcernKinds()[kind]
		if !isKind {
			t.Fatalf("there is no kind %s", kind)
		}
		troubled := func(s node.Status) node.Status {
			s.Attention = []node.Concern{{Kind: kind, Severity: severity, Cause: "trouble"}}
			return s
		}
		first, second := cluster(1, "n1l", "n2v", "n3v"), cluster(2, "n1v", "n2l", "n3v")
		var m monitor.Monitor
		var view monitor.View
		for i, s := range []node.Status{first, troubled(first), second, second, troubled(second), second} {
			view = m.Observe(time.Unix(int64(i), 0), s)
		}
		var texts []string
		for _, e := range view.Events[1:] {
			texts = append(texts, e.Text)
		}
		want := []string{"trouble", "n2 leads in term 2", "Unknown under the new leader, which has not reported it so far: trouble", "trouble", "Resolved: trouble"}
		if !slices.Equal(texts, want) {
			t.Errorf("%s: the events are %q, want %q", kind, texts, want)
		}
	}
}
