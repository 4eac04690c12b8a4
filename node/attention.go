package node

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/base/sorting"
	"github.com/quorate/quorate/internal/types/schema"
)

// Severity says how urgent a Concern is.
type Severity string

// The severities, the most urgent first.
const (
	Critical Severity = "critical" // calls fail or data is at risk: act now
	Warning  Severity = "warning"  // a protection or a background task is missing: act today
	Notice   Severity = "notice"   // something waits for an operator's decision
)

// Concern is one thing that needs an operator's attention. Its texts are for people. They may quote any text of a user,
// so whoever shows them escapes them.
type Concern struct {
	// Kind is a stable name of the condition, such as "disk_low". ConcernKinds returns all kinds.
	Kind     string   `json:"kind"`
	Severity Severity `json:"severity"`
	// Member is the name of the member that has the condition; empty if it concerns the cluster.
	Member string `json:"member,omitempty"`
	// Cause says what is wrong, and names the member. Next says what to do, with commands in the form `quorate status`.
	Cause string `json:"cause"`
	Next  string `json:"next"`
	// Detail is the underlying error, if there is one.
	Detail string `json:"detail,omitempty"`
	// Manual is the section of the manual for this kind, as a path in the repository or in the archive of a release.
	Manual string `json:"manual"`
}

// concernRule finds the concerns of one kind. The function leaves their Kind, Severity and Manual empty.
type concernRule struct {
	kind     string
	severity Severity
	section  string // in the page on troubleshooting
	find     func(*Status) []Concern
}

// concernRules returns the one definition of what needs attention, the most urgent kind first. Each kind has an alert in
// deploy/prometheus, and a row in docs/operate/monitoring.md.
func concernRules() []concernRule {
	return []concernRule{
		{"no_majority", Critical, "no-leader", noMajority},
		{"no_leader", Critical, "no-leader", noLeader},
		{"none_serves", Critical, "no-leader", noneServes},
		{"damage", Critical, "a-damaged-node", eachMember(damaged)},
		{"members_differ", Critical, "a-damaged-node", membersDiffer},
		{"disk_full", Critical, "a-full-disk", eachButObservers(diskFull)},
		{"migration_blocked", Critical, "a-stuck-migration", migrationsBlocked},
		{"backup_refused", Critical, "late-backups", ofBackups(backupRefused)},
		{"backup_log_late", Critical, "late-backups", ofBackups(backupLogLate)},
		{"member_unreached", Warning, "a-missing-member", eachButObservers(unreached)},
		{"member_not_ready", Warning, "a-missing-member", eachButObservers(notReady)},
		{"member_behind", Warning, "a-missing-member", eachButObservers(behind)},
		{"job_failing", Warning, "a-failing-job", jobsFailing},
		ofFindings(schema.DuplicateKeys, Warning, duplicateKeys),
		{"runaway_calls", Warning, "runaway-calls", eachMember(runawayCalls)},
		{"disk_low", Warning, "a-full-disk", eachButObservers(diskLow)},
		{"replies_near_limit", Warning, "refused-calls", repliesNearLimit},
		{"backup_unattended", Warning, "late-backups", ofBackups(backupUnattended)},
		{"backup_failing", Warning, "late-backups", ofBackups(backupFailing)},
		{"backup_late", Warning, "late-backups", ofBackups(backupLate)},
		{"backup_lost", Warning, "late-backups", ofBackups(backupLost)},
		{"certificate_expiring", Warning, "an-expiring-certificate", eachMember(certificatesExpiring)},
		{"clocks_apart", Warning, "wrong-clocks", eachButObservers(clockApart)},
		{"clock_ahead", Warning, "wrong-clocks", clockAhead},
		{"size_limits_differ", Warning, "different-size-limits", eachMember(lowerSizeLimit)},
		{"repaired", Warning, "a-damaged-node", eachMember(repaired)},
		{"migration_waiting", Notice, "a-stuck-migration", migrationsWaiting},
		ofFindings(schema.TableOmitted, Notice, tableOmitted),
		ofFindings(schema.InvalidRows, Notice, invalidRows),
		{"vote_kept", Notice, "an-observer", eachMember(voteKept)},
		{"observer_impaired", Notice, "an-observer", eachMember(observerImpaired)},
		{"upgrade_due", Notice, "an-unfinished-upgrade", upgradeDue},
	}
}

// ConcernKinds returns the severity of each kind of Concern. Later releases may add kinds.
func ConcernKinds() map[string]Severity {
	kinds := make(map[string]Severity)
	for _, rule := range concernRules() {
		kinds[rule.kind] = rule.severity
	}
	return kinds
}

// Concerns computes Attention from the other fields.
func (s Status) Concerns() (all []Concern) {
	if s.Time.IsZero() { // in a status that a program has built; otherwise nothing would ever be late
		s.Time = time.Now()
	}
	s.Members = slices.Clone(s.Members)
	if s.ID != "" && !slices.ContainsFunc(s.Members, func(m Member) bool { return m.ID == s.ID }) { // it is joining
		s.Members = append(s.Members, Member{ID: s.ID, Name: s.Name, NeverVote: s.NeverVote, Reached: true, NotReady: s.NotReady, Integrity: s.Integrity})
	}
	sorting.Stable(s.Members, func(a, b Member) int { return cmp.Compare(a.Name, b.Name) })
	for _, rule := range concernRules() {
		for _, c := range rule.find(&s) {
			c.Kind, c.Severity = rule.kind, rule.severity
			c.Manual = "docs/operate/troubleshooting.md#" + rule.section
			all = append(all, c)
		}
	}
	return all
}

// since returns the age of a time by the clocks of the majority, so that one wrong clock makes nothing late.
func (s *Status) since(t time.Time) time.Duration { return s.Time.Add(s.ClockOffset()).Sub(t) }

// withheld replaces an error in a redacted status.
const withheld = "only a user with +@admin sees this error"

// redacted returns the status for a user who is no administrator. It lacks the errors of jobs and migrations, JobStatus.FailedKey,
// Finding.Rows
// and the causes of damage, which may quote keys and rows, BackupStatus.Location, and the errors of backups, which may name the
// location and the account. An error is replaced by a text that is not empty, so that monitors without rights still see a failure.
func (s Status) redacted() Status {
	s.Jobs, s.Migrations, s.Members = slices.Clone(s.Jobs), slices.Clone(s.Migrations), slices.Clone(s.Members)
	for i := range s.Jobs {
		withhold(&s.Jobs[i].Error)
		s.Jobs[i].FailedKey = ""
	}
	for i := range s.Migrations {
		withhold(&s.Migrations[i].Error)
	}
	s.Backfills = slices.Clone(s.Backfills)
	for i := range s.Backfills {
		s.Backfills[i].Errors = nil
	}
	s.Findings = slices.Clone(s.Findings)
	for i := range s.Findings {
		withhold(&s.Findings[i].Rows)
	}
	s.Integrity.redact(&s.NotReady)
	for i := range s.Members {
		s.Members[i].Integrity.redact(&s.Members[i].NotReady)
	}
	if s.Backups != nil {
		s.Backups = new(*s.Backups)
		s.Backups.Location = ""
		if s.Backups.Member != "" { // otherwise the error only names the members that have a schedule
			withhold(&s.Backups.Error)
		}
	}
	s.Summary, s.Attention = s.describe(), s.Concerns()
	return s
}

// redact withholds the causes of damage, also from the reason why the node is not ready.
func (i *Integrity) redact(notReady *string) {
	if i.Damage != nil {
		i.Damage = new(*i.Damage)
		withhold(&i.Damage.Cause)
		withhold(notReady)
	}
	i.withholdKeys()
	i.Repairs = slices.Clone(i.Repairs)
	for r := range i.Repairs {
		withhold(&i.Repairs[r].Damage.Cause)
	}
}

func withhold(text *string) {
	if *text != "" {
		*text = withheld
	}
}

// maySeeErrors reports whether ctx belongs to an administrator, or to the program itself.
func (n *Node) maySeeErrors(ctx context.Context) bool {
	login := acl.OriginOf(ctx).Login
	if login == "" || login.User() == acl.Root { // root needs no state, which may be damaged
		return true
	}
	user := n.replica.Data().Machine.Users().LoggedIn(login)
	return user != nil && user.IsAdmin()
}
