package node

import (
	"fmt"
	"time"
)

// The rules of concernRules for damaged data.

const repairNotice = 24 * time.Hour

func damaged(_ *Status, m *Member) []Concern {
	d := m.Integrity.Damage
	if d == nil {
		return nil
	}
	c := Concern{Cause: fmt.Sprintf("%s has had damage (%s) since %s", m.Name, d.Kind, toSeconds(d.Found)), Detail: d.Cause, Next: d.Next}
	if c.Next == "" {
		c.Next = "Keep its data directory, and read its log."
	}
	return []Concern{c}
}

func membersDiffer(s *Status) (all []Concern) {
	for _, d := range s.Differences() {
		next := "A member that differs refills its state, unless it has --no-repair. Afterwards, run `quorate verify`."
		if len(d.Members) == 0 {
			next = "Keep all data directories. Start every voter, and run `quorate verify`."
		}
		all = append(all, Concern{Cause: d.String(), Next: next})
	}
	return all
}

func repaired(s *Status, m *Member) []Concern {
	repairs := m.Integrity.Repairs
	if len(repairs) == 0 {
		return nil
	}
	last := repairs[len(repairs)-1]
	if s.since(last.At) >= repairNotice {
		return nil
	}
	return []Concern{{
		Cause: fmt.Sprintf("%s has repaired damaged data at %s (%s)", m.Name, toSeconds(last.At), last.Method), Detail: last.Damage.Cause,
		Next: "Check its disk and its memory. This item ends a day after the repair.",
	}}
}
