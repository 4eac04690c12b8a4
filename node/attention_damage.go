package node

import (
	"fmt"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/replication/integrity"
)

// The rules of concernRules for damaged data.

const repairNotice = 24 * time.Hour

func damaged(_ *Status, m *Member) []Concern {
	d := m.Integrity.Damage
	if d == nil {
		return nil
	}
	c := Concern{Cause: fmt.Sprintf("%s has had damage (%s) since %s", m.Name, d.Kind, toSeconds(d.Found)), Detail: d.Cause, Next: d.Next}
	if keys := m.Integrity.SuspectKeys; len(keys) > 0 {
		c.Cause += " in table " + d.Table + listKeys(keys)
	}
	if c.Next == "" {
		c.Next = "Keep its data directory, and read its log."
	}
	return []Concern{c}
}

func membersDiffer(s *Status) (all []Concern) {
	for _, d := range s.Differences() {
		next := "A member that differs refills its state, unless it has --no-repair. Afterwards, run `quorate verify`."
		switch {
		case d.Replaced:
			next = "A copy that differed can no longer be compared, and may have been the right one: it is in a folder kept-TIME, or on a damaged or removed member. " +
				"Start the members that are down, and correct the rows if they are wrong. If this item stays, end it with `quorate verify --choose NAME`."
		case len(d.Members) == 0 && strings.HasPrefix(d.Table, "("):
			next = "Keep all data directories, and start the members that are down. If all run, keep the data of one member with " +
				"`quorate verify --choose NAME`: these rows cannot be written."
		case len(d.Members) == 0:
			next = "Keep all data directories, and start the members that are down. If all run, compare the copies that `quorate verify` shows. " +
				"Then write the right rows with `quorate rows put TABLE KEY ROW`, or keep the data of one member with `quorate verify --choose NAME`."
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
	next := "Check its disk and its memory."
	if last.Damage.Kind == string(integrity.Suspected) && last.Method == string(integrity.Rewritten) {
		next = "A write has replaced a row in which it differed from the leader of that time. Check table " + last.Damage.Table + ", and the disk and memory of this member and of that leader."
	}
	return []Concern{{
		Cause: fmt.Sprintf("%s has repaired damaged data at %s (%s)", m.Name, toSeconds(last.At), last.Method), Detail: last.Damage.Cause,
		Next: next + " This item ends a day after the repair.",
	}}
}
