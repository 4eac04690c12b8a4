package monitor

import (
	"strings"
	"time"

	"github.com/quorate/quorate/node"
)

// DescribeBackups says in one line which member makes the backups, how new they are, and why there are no newer
// ones. It returns "" if no member has a schedule.
func DescribeBackups(b *node.BackupStatus) string {
	if b == nil {
		return ""
	}
	var facts []string
	if b.Member != "" {
		facts = append(facts, "made by "+b.Member)
	}
	switch {
	case !b.Last.IsZero():
		facts = append(facts, "up to date at "+b.Last.UTC().Format(time.RFC3339))
	case b.Member == "" && b.Error != "":
		facts = append(facts, "none known") // a member that does not answer may have made some
	default:
		facts = append(facts, "none yet")
	}
	if !b.Archived.IsZero() {
		facts = append(facts, "log archived up to "+b.Archived.UTC().Format(time.RFC3339))
	}
	text := strings.Join(facts, ", ")
	if problem := backupProblem(b); problem != "" {
		text += "; " + problem
	}
	return text
}

// backupProblem returns what is wrong with the backups in one line, or "".
func backupProblem(b *node.BackupStatus) string {
	if b == nil {
		return ""
	}
	problem := strings.ReplaceAll(b.Error, "\n", "; ")
	if b.Refused {
		return "refused: " + problem
	}
	return problem
}

// backupChange returns the event between two statuses of the backups; its text is "" if there is none. One error
// that follows another is no event, since errors name files and times.
func backupChange(before, after *node.BackupStatus) (Level, string) {
	had, has := backupProblem(before), backupProblem(after)
	switch {
	case before != nil && after == nil:
		return Bad, "No member has a backup schedule any more"
	case has != "" && (had == "" || after.Refused != before.Refused || after.Member != before.Member):
		return Bad, "Backups have a problem: " + has
	case has == "" && had != "":
		return Good, "Backups work again"
	}
	return Info, ""
}
