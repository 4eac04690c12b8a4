package monitor

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/node"
)

// DescribeBackups says in one line which member makes the backups, how new they are, and why there are no newer
// ones. It returns "" if no member has a schedule.
func DescribeBackups(b *node.BackupStatus) string {
	text := describeNewest(b)
	if b == nil || b.Error == "" {
		return text
	}
	text += "; "
	if b.Refused {
		text += "refused: "
	}
	return text + strings.ReplaceAll(b.Error, "\n", "; ")
}

// describeNewest is DescribeBackups without the error.
func describeNewest(b *node.BackupStatus) string {
	if b == nil {
		return ""
	}
	var facts []string
	if b.Member != "" {
		facts = append(facts, "made by "+b.Member)
	}
	switch {
	case !b.Last.IsZero() && b.Unchecked:
		facts = append(facts, "newest known backup as of "+inUTC(b.Last))
	case !b.Last.IsZero():
		facts = append(facts, "newest backup as of "+b.Last.UTC().Format(time.RFC3339))
	case b.Unchecked, b.Member == "" && b.Error != "": // a member that does not answer may have made some
		facts = append(facts, "newest backup unknown")
	case !b.Lost.IsZero():
		facts = append(facts, "none left")
	default:
		facts = append(facts, "none yet")
	}
	if !b.Archived.IsZero() {
		facts = append(facts, "log archived up to "+b.Archived.UTC().Format(time.RFC3339))
	}
	return strings.Join(facts, ", ")
}

// describeWindow says which moments can be restored, and from where. It returns "" if nothing of that is known.
func describeWindow(now time.Time, b *node.BackupStatus) string {
	if b == nil {
		return ""
	}
	var facts []string
	if newest := slices.MaxFunc([]time.Time{b.Last, b.Archived}, time.Time.Compare); !b.Oldest.IsZero() && !newest.IsZero() {
		window := fmt.Sprintf("restorable from %s to %v ago", inUTC(b.Oldest), max(now.Sub(newest), 0).Truncate(time.Second))
		if b.Unchecked {
			window += " or later"
		}
		facts = append(facts, window)
	}
	if b.EveryMS > 0 {
		facts = append(facts, fmt.Sprint("a backup every ", time.Duration(b.EveryMS)*time.Millisecond))
	}
	if b.Location != "" {
		facts = append(facts, "in "+b.Location)
	}
	return strings.Join(facts, ", ")
}
