package node

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/cluster/peerinfo"
	"github.com/quorate/quorate/internal/core"
)

// The rules of concernRules for the work of the cluster: jobs, migrations, upgrades and backups.

const repairRow = "Read the row with `quorate rows get TABLE KEY`, and correct it with `quorate rows patch TABLE KEY PATCH` or `quorate rows delete TABLE KEY`. " +
	"If it cannot be decoded, replace it with `quorate rows put TABLE KEY ROW`"

func (m MigrationStatus) isBlocked() bool { return m.Error != "" }

func jobsFailing(s *Status) (all []Concern) {
	for _, job := range s.Jobs {
		isRehearsal := job.Kind == "migration" && job.Name == ""
		if job.Error == "" || isRehearsal && slices.ContainsFunc(s.Migrations, MigrationStatus.isBlocked) {
			continue
		}
		next := "The leader keeps retrying. If the code is wrong, deploy a corrected release. If the error names a row, repair that row. " + repairRow + "."
		if job.Kind == core.OutboxKind && job.Failed > 0 {
			next = "The leader keeps retrying, and delivers the messages with other keys. Check the receiver. To drop a message, run `quorate rows delete TABLE KEY`."
		}
		all = append(all, Concern{
			Cause:  fmt.Sprintf("job %s has been failing since %s", strings.TrimSpace(job.Kind+" "+job.Name), toSeconds(job.FailingSince)),
			Detail: job.Error,
			Next:   next,
		})
	}
	return all
}

func migrationsBlocked(s *Status) (all []Concern) {
	for _, m := range s.Migrations {
		if m.isBlocked() {
			all = append(all, Concern{
				Cause: fmt.Sprintf("a row blocks the migration of table %s, so writes to the table wait", m.Table), Detail: m.Error,
				Next: repairRow + ". Or deploy a corrected release, or roll back.",
			})
		}
	}
	return all
}

// migrationWaiting says what the migration of a table waits for.
func migrationWaiting(s *Status, table string) Concern {
	c := Concern{Cause: fmt.Sprintf("the migration of table %s is waiting", table)}
	voters, others := s.lacking(table)
	if voters != nil {
		c.Cause += " for the voters with the older release: " + strings.Join(voters, ", ")
	}
	var silent []string
	var silentAdvice string
	for _, m := range s.Members {
		if m.Voter && !m.Reached {
			silent = append(silent, m.Name)
			silentAdvice += fmt.Sprintf(" Start %s, or if it is permanently lost, run `quorate members remove %s`.", m.Name, m.ID)
		}
	}
	switch {
	case silent != nil && voters != nil:
		c.Cause += "; and for the voters that do not answer: " + strings.Join(silent, ", ")
	case silent != nil:
		c.Cause += " for the voters that do not answer: " + strings.Join(silent, ", ")
	}
	switch {
	case slices.ContainsFunc(s.Migrations, MigrationStatus.isBlocked):
		c.Next = "Repair the blocked migration: all migrations begin together."
	case voters != nil:
		c.Next = "The migration begins when the last of them answers with the new release, and then you cannot roll back. Take a backup, and deploy the new release on each."
	default:
		c.Next = "Deploy the new release on every voter. The migration begins after its rehearsal, once every voter has answered with it, and then you cannot roll back."
	}
	c.Next += silentAdvice
	if others != nil {
		c.Next += " Members without a vote stop when it begins, so first deploy it on " + peerinfo.JoinNames(others) + "."
	}
	return c
}

func migrationsWaiting(s *Status) (all []Concern) {
	for _, table := range s.waitingTables() {
		all = append(all, migrationWaiting(s, table))
	}
	if s.NotReady != "" {
		return all // the state of a node that catches up may be from before the fills
	}
	for _, x := range s.Indexes {
		if x.Phase == "waiting" {
			kind := cmp.Or(x.Kind, "index")
			all = append(all, Concern{
				Cause: fmt.Sprintf("%s %s of table %s is waiting to be filled", kind, x.Name, x.Table),
				Next:  "Deploy the release that has the " + kind + ", with the same function, on every voter.",
			})
		}
	}
	for _, b := range s.Backfills {
		if b.Phase == "waiting" {
			all = append(all, Concern{
				Cause: fmt.Sprintf("backfill %s of table %s is waiting to begin", b.Name, b.Table),
				Next:  "Deploy the release that has the backfill on every voter. If rows are moved to the table, it begins after that migration.",
			})
		}
	}
	return all
}

func upgradeDue(s *Status) []Concern {
	u := s.Upgrade()
	if u.Level >= u.LevelMax {
		return nil
	}
	next := "Run `quorate upgrade finish` when you no longer need to roll back."
	if !u.FinishDue {
		next = "Run the new release on every member, and then `quorate upgrade finish`."
	}
	return []Concern{{Cause: "the upgrade is unfinished: " + u.Summary, Next: next}}
}

const (
	// backupSlack is the time that a backup may take, if that is longer than the interval of the schedule.
	backupSlack = 5 * time.Minute
	// archiveLate is twice archiveLagMax, at which the backups count as failing.
	archiveLate = 10 * time.Minute
)

// backupAdvice returns the next step for backups that fail or are late.
func backupAdvice(s *Status, b *BackupStatus) string {
	if slices.ContainsFunc(s.Members, func(m Member) bool { return m.Name == b.Member && m.Integrity.Damage.ConcernsState() }) {
		return "Follow the item about the damage of " + b.Member + ". Backups continue after the repair."
	}
	return "Check that the backup location answers, has space and grants access. The member keeps retrying."
}

// ofBackups applies a rule to the backups of a cluster that has a leader. A node that is cut off knows nothing about them.
func ofBackups(find func(*Status, *BackupStatus) []Concern) func(*Status) []Concern {
	return func(s *Status) []Concern {
		if s.Backups == nil || s.leading() == nil {
			return nil
		}
		return find(s, s.Backups)
	}
}

func backupRefused(_ *Status, b *BackupStatus) []Concern {
	if !b.Refused {
		return nil
	}
	return []Concern{{
		Cause: "backups are refused, because another cluster owns or shares their location", Detail: b.Error,
		Next: "Delete nothing there. Follow the advice in the error, or give this cluster another location with --backup-to.",
	}}
}

// backupUnattended finds the locations in which no member makes backups.
func backupUnattended(s *Status, b *BackupStatus) (found []Concern) {
	if b.Member == "" && b.Error != "" {
		return []Concern{{Cause: b.Error, Next: "Start the members that have a schedule, and give every member the flag --backup-to."}}
	}
	for _, m := range s.Members {
		if m.BackupsStale {
			found = append(found, Concern{
				Member: m.Name, Cause: "the backups of " + b.Member + " do not arrive in the backup location of " + m.Name,
				Next: "Do not restore from that location. Give every member the same bucket or shared directory with --backup-to, and access to it.",
			})
		}
	}
	return found
}

func backupFailing(s *Status, b *BackupStatus) []Concern {
	if b.Error == "" || b.Refused || b.Member == "" {
		return nil
	}
	return []Concern{{Member: b.Member, Cause: "backups are failing on " + b.Member, Detail: b.Error, Next: backupAdvice(s, b)}}
}

// lossNotice is for how long lost backups need attention.
const lossNotice = 24 * time.Hour

func backupLost(s *Status, b *BackupStatus) []Concern {
	if b.Lost.IsZero() || s.since(b.Lost) >= lossNotice {
		return nil
	}
	return []Concern{{
		Cause: "backups have vanished from their location at " + toSeconds(b.Lost) + ", so earlier moments may no longer be restorable",
		Next: "Check whether the location was moved, unmounted or emptied, and copy the old files back if you still have them. " +
			"New backups continue. This item ends when the files are back, or after a day.",
	}}
}

// awaitsCheck reports whether a member is about to find out how new the backups are.
func (b *BackupStatus) awaitsCheck() bool { return b.Unchecked && b.Error == "" }

func backupLate(s *Status, b *BackupStatus) []Concern {
	// A program's own Config.Backups need not report an interval.
	every := cmp.Or(time.Duration(b.EveryMS)*time.Millisecond, time.Hour)
	limit := every + max(every, backupSlack)
	switch {
	case b.awaitsCheck():
	case b.Last.IsZero() && !b.Lost.IsZero() && s.since(b.Lost) <= limit: // the next backup is under way
	case b.Last.IsZero() && time.Duration(s.UptimeMS)*time.Millisecond > limit:
		return []Concern{{Cause: "backups are late: none is known", Next: backupAdvice(s, b)}}
	case !b.Last.IsZero() && s.since(b.Last) > limit:
		return []Concern{{Cause: "backups are late: the newest is from " + toSeconds(b.Last), Next: backupAdvice(s, b)}}
	}
	return nil
}

func backupLogLate(s *Status, b *BackupStatus) []Concern {
	if b.awaitsCheck() || b.Archived.IsZero() || s.since(b.Archived) <= archiveLate {
		return nil
	}
	return []Concern{{Cause: "the archived log lacks the writes since " + toSeconds(b.Archived), Next: backupAdvice(s, b)}}
}
