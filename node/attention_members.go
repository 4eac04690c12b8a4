package node

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/text/notation"
)

// The rules of concernRules for the members and their machines.

const (
	// behindEntries is more than the log of a leader usually has since its snapshot.
	behindEntries = 10_000
	// lowDiskBytes is the free space that a member should have beyond the size of its state, unless that is more than half of
	// its disk. A snapshot from another member is stored beside the state that it replaces.
	lowDiskBytes      = 1e9
	certificateNotice = 7 * 24 * time.Hour
	clocksApartMax    = time.Second
	repairNotice      = 24 * time.Hour
)

// eachMember applies a rule to all members.
func eachMember(find func(*Status, *Member) []Concern) func(*Status) []Concern {
	return func(s *Status) (all []Concern) {
		for i := range s.Members {
			for _, c := range find(s, &s.Members[i]) {
				c.Member = s.Members[i].Name
				all = append(all, c)
			}
		}
		return all
	}
}

// leading returns the member that leads the newest term; nil if there is none, or no majority answers.
func (s *Status) leading() (leader *Member) {
	if s.Tolerance() < 0 {
		return nil
	}
	for i, m := range s.Members {
		if m.Role == Leader && (leader == nil || m.Term > leader.Term) {
			leader = &s.Members[i]
		}
	}
	return leader
}

func noMajority(s *Status) []Concern {
	if s.Tolerance() >= 0 {
		return nil
	}
	next := "Start the missing voters again, and check the network between them."
	if voters, _ := s.countVoters(); voters == 0 {
		next = "Start the other nodes in --join, and check that they reach the peer port of this node."
	} else if s.IfLostForGood != "" {
		next = "Start them again. If they are permanently lost: " + s.IfLostForGood
	}
	return []Concern{{Cause: s.Describe(), Next: next}}
}

func noLeader(s *Status) []Concern {
	if s.Tolerance() < 0 || s.leading() != nil {
		return nil
	}
	return []Concern{{
		Cause: "there is no leader, so calls wait or fail",
		Next:  "An election takes seconds. If it takes longer, check the disks of the voters and the network between them.",
	}}
}

func noneServes(s *Status) []Concern {
	if s.leading() == nil || slices.ContainsFunc(s.Members, func(m Member) bool { return m.Reached && m.NotReady == "" }) {
		return nil
	}
	return []Concern{{Cause: s.leading().Name + " leads, but no member can serve", Next: "Remove the cause that the leader reports."}}
}

func unreached(s *Status, m *Member) []Concern {
	if m.Reached {
		return nil
	}
	c := Concern{Cause: m.Error, Next: "Start it, or check the network."}
	if c.Cause == "" {
		c.Cause = m.Name + " does not answer"
	}
	if s.Tolerance() >= 0 {
		c.Next += " If it is permanently lost, add a new node and run `quorate members remove " + m.ID + "`."
	}
	return []Concern{c}
}

func notReady(_ *Status, m *Member) []Concern {
	if m.NotReady == "" {
		return nil
	}
	return []Concern{{Cause: m.Name + " cannot serve: " + m.NotReady, Next: "It returns by itself when the cause ends. If the cause lasts, read its log."}}
}

func behind(_ *Status, m *Member) []Concern {
	if m.Lag <= behindEntries {
		return nil
	}
	return []Concern{{Cause: fmt.Sprintf("%s is %d log entries behind", m.Name, m.Lag), Next: "If the number does not fall, check its disk and its network."}}
}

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

func diskFull(_ *Status, m *Member) []Concern {
	if !m.Usage.DiskFull {
		return nil
	}
	return []Concern{{
		Cause: fmt.Sprintf("the disk of %s is nearly full: the remaining %s are its reserve", m.Name, notation.FormatBytes(m.Usage.FreeBytes)),
		Next:  "Enlarge the disk, or delete keys or other programs' files. The member then accepts writes again by itself.",
	}}
}

func diskLow(_ *Status, m *Member) []Concern {
	u := m.Usage
	wanted := u.StateBytes + min(lowDiskBytes, u.DiskBytes/2)
	if u.DiskBytes == 0 || u.DiskFull || u.FreeBytes >= wanted {
		return nil
	}
	return []Concern{{
		Cause: fmt.Sprintf("the disk of %s is low on space: %s are free", m.Name, notation.FormatBytes(u.FreeBytes)),
		Next:  fmt.Sprintf("Enlarge the disk, or delete keys or other programs' files, until %s are free.", notation.FormatBytes(wanted)),
	}}
}

func runawayCalls(_ *Status, m *Member) []Concern {
	if m.Usage.Runaways == 0 {
		return nil
	}
	return []Concern{{
		Cause: fmt.Sprintf("runaway calls on %s: %d still running after the time limit", m.Name, m.Usage.Runaways),
		Next:  `Its log has each operation and its stack under "call abandoned after its timeout". Restart the member to end them, and fix the operation.`,
	}}
}

func certificatesExpiring(s *Status, m *Member) (all []Concern) {
	for _, use := range slices.Sorted(maps.Keys(m.Certificates)) {
		expiry := m.Certificates[use]
		if s.since(expiry) < -certificateNotice {
			continue
		}
		verb := "expires"
		if s.since(expiry) > 0 {
			verb = "has expired"
		}
		all = append(all, Concern{
			Cause: fmt.Sprintf("the %s certificate of %s %s at %s", strings.Replace(use, "api", "API", 1), m.Name, verb, toSeconds(expiry)),
			Next:  "Replace the files of the certificate and its key. The node reloads them without a restart.",
		})
	}
	return all
}

func clockApart(s *Status, m *Member) []Concern {
	offset := (time.Duration(m.ClockOffsetMS)*time.Millisecond - s.ClockOffset()).Abs()
	if !m.Reached || offset <= clocksApartMax {
		return nil
	}
	return []Concern{{
		Cause: fmt.Sprintf("the clock of %s differs from the other clocks by %v", m.Name, offset.Round(100*time.Millisecond)),
		Next:  "Check the time synchronization of the machines.",
	}}
}

func toSeconds(t time.Time) string { return notation.FormatTime(t.Truncate(time.Second)) }
