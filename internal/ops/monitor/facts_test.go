package monitor_test

import (
	"testing"
	"time"

	"github.com/quorate/quorate/internal/ops/monitor"
	"github.com/quorate/quorate/node"
)

func TestMonitor_Facts(t *testing.T) {
	at := time.Date(2026, 12, 21, 14, 0, 3, 0, time.UTC)
	busy := node.Status{
		Time: at.Add(90 * time.Second), Cluster: "c", Level: 2, LeaderReason: "n2 stopped",
		Members:    []node.Member{{ID: "n1", Reached: true, Role: node.Leader, Term: 1, Usage: node.Usage{Blocked: 1, Watchers: 2}}, {Usage: node.Usage{Watchers: 3}}},
		Jobs:       []node.JobStatus{{Kind: "index", Name: "city", Phase: "filling", Done: 7, Error: "no"}, {Kind: "index", Name: "old", Phase: "dropping"}},
		Indexes:    []node.IndexStatus{{Name: "city", Phase: "filling", Done: 6}, {Kind: "totals", Name: "old", Phase: "dropping"}, {Kind: "totals", Name: "spent", Phase: "waiting"}},
		Migrations: []node.MigrationStatus{{Table: "tags", Phase: "waiting"}},
		Backups:    &node.BackupStatus{Member: "n1", Oldest: at.Add(-time.Hour), Last: at, Archived: at.Add(time.Minute), EveryMS: 60e3, Location: "/b"},
	}
	busy.Jobs = append(busy.Jobs, node.JobStatus{Kind: "schedule", Name: "expire", Backlog: 3, Failed: 2, FailedTable: "offers", FailedKey: "7"})
	for want, status := range map[string]node.Status{
		"backups: no member has a schedule; see --backup-to\n":                                 cluster(1, "n1l"),
		"jobs: unknown without a leader\nbackups: no member has a schedule; see --backup-to\n": cluster(1, "n1v"),
		"backups: unknown until the node knows its members\n":                                  {},
		"backups: a frozen copy makes none\n":                                                  {FrozenAt: at},
		"backups: made by n1, newest backup unknown\n":                                         {Backups: &node.BackupStatus{Member: "n1", Unchecked: true}},
		"backups: made by n1, none left\n":                                                     {Backups: &node.BackupStatus{Member: "n1", Lost: at}},
		"backups: made by n1, none yet\n":                                                      {Backups: &node.BackupStatus{Member: "n1", Error: "no"}},
		"backups: newest backup unknown\n":                                                     {Backups: &node.BackupStatus{Error: "nobody"}},
		`waiting: 1 blocked call, 5 watchers
job: index city (filling, 7 done)
job: index old (dropping, 0 done)
job: totals spent (waiting, 0 done)
job: migration tags (waiting, 0 done)
backlog: schedule expire (backlog 3, 2 failed, the oldest is 7 in table offers)
backups: made by n1, newest backup as of 2026-12-21T14:00:03Z, log archived up to 2026-12-21T14:01:03Z
window: restorable from 2026-12-21T13:00:03Z to 30s ago, a backup every 1m0s, in /b
election: n2 stopped
level: 2
`: busy,
	} {
		got := ""
		for _, fact := range new(monitor.Monitor).Observe(at, status).Facts {
			got += fact.Label + ": " + fact.Text + "\n"
		}
		if got != want {
			t.Errorf("the facts are\n%swant\n%s", got, want)
		}
	}
}
