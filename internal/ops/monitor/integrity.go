package monitor

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/base/sorting"
	"github.com/quorate/quorate/node"
)

// The texts of this file contain names of tables and causes as the members have sent them. Whoever shows them escapes them.

// DescribeChecks says in one line when the node has last verified its files, and when the members were last compared. It
// returns "" if neither has happened, as on a new node.
func DescribeChecks(s node.Status) string {
	var facts []string
	if verified := s.Integrity.Verified; !verified.IsZero() {
		facts = append(facts, "files verified at "+inUTC(verified))
	}
	switch last := s.LastComparison(); {
	case last == nil:
	case len(last.Differences) == 0:
		facts = append(facts, "no differences between members at "+inUTC(last.Ended))
	default:
		facts = append(facts, "members differed at "+inUTC(last.Ended))
	}
	return strings.Join(facts, ", ")
}

// DescribeRepairs returns a line for each repair after a time.
func DescribeRepairs(s node.Status, after time.Time) (lines []string) {
	for _, m := range byName(s) {
		for _, r := range m.Integrity.Repairs {
			if r.At.After(after) {
				lines = append(lines, fmt.Sprintf("%s at %s %s", m.Name, inUTC(r.At), describeRepair(r)))
			}
		}
	}
	return lines
}

func describeRepair(r node.Repair) string {
	text := fmt.Sprintf("(%s): %s", r.Method, r.Damage.Cause)
	if r.Folder != "" {
		text += "; the damaged copy is in " + r.Folder
	}
	return text
}

// byName returns the members in the order of their names. It includes a node that is joining, and is no member yet.
func byName(s node.Status) []node.Member {
	members := slices.Clone(s.Members)
	if _, isMember := find(s, s.ID); !isMember {
		members = append(members, node.Member{ID: s.ID, Name: s.Name, Reached: true, Integrity: s.Integrity})
	}
	sorting.Stable(members, func(a, b node.Member) int { return cmp.Compare(a.Name, b.Name) })
	return members
}

func inUTC(t time.Time) string { return t.UTC().Format(time.RFC3339) }
