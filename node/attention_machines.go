package node

import (
	"fmt"
	"time"

	"github.com/quorate/quorate/internal/sys/platform"
	"github.com/quorate/quorate/internal/text/notation"
)

// The rules of concernRules for the machines of the members.

const (
	// lowDiskBytes is the free space that a member should have beyond the size of its state, unless that is more than half of
	// its disk. A snapshot from another member is stored beside the state that it replaces.
	lowDiskBytes   = 1e9
	clocksApartMax = time.Second
)

func diskFull(_ *Status, m *Member) []Concern {
	if !m.Usage.DiskFull {
		return nil
	}
	return []Concern{{
		Cause: fmt.Sprintf("the disk of %s is nearly full: the remaining %s are its reserve", m.Name, notation.FormatBytes(m.Usage.FreeBytes)),
		Next:  "Enlarge the disk, or delete keys or other programs' files. The member then accepts writes again by itself.",
	}}
}

func diskLow(_ *Status, m *Member) []Concern { return append(bytesLow(m), inodesLow(m)...) }

func inodesLow(m *Member) []Concern {
	inodes := platform.Inodes{Free: m.Usage.FreeInodes, Total: m.Usage.Inodes}
	if !inodes.Low() {
		return nil
	}
	return []Concern{{
		Cause: fmt.Sprintf("the disk of %s is low on inodes: %d of %d are free, and without any the member stops", m.Name, inodes.Free, inodes.Total),
		Next:  fmt.Sprintf("Delete other programs' files, or enlarge the file system, until df -i shows %d free inodes.", inodes.Wanted()),
	}}
}

func bytesLow(m *Member) []Concern {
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

func clockAhead(s *Status) []Concern {
	if s.ClockAheadMS <= 0 {
		return nil
	}
	ahead := time.Duration(s.ClockAheadMS) * time.Millisecond
	return []Concern{{
		Cause: fmt.Sprintf("the clock of the cluster (Tx.Now) is %v ahead of the wall clocks, which were set back", ahead.Round(time.Second)),
		Next: fmt.Sprintf("If the wall clocks are wrong, correct them. Otherwise wait until %s, when they will have caught up, or move the rows "+
			"to a new cluster as the manual describes.", toSeconds(s.Time.Add(s.ClockOffset()).Add(ahead).Add(ahead))),
	}}
}

// repliesPercentHigh is well below the 75 % at which a single caller is refused.
const repliesPercentHigh = 60

// repliesNearLimit names only the member with the least room, because all members have the same replies. The room of an
// observer refuses no call.
func repliesNearLimit(s *Status) []Concern {
	var fullest Member
	for _, m := range s.Members {
		if !m.isObserver() && m.Usage.RepliesPercent > fullest.Usage.RepliesPercent {
			fullest = m
		}
	}
	if fullest.Usage.RepliesPercent < repliesPercentHigh {
		return nil
	}
	return []Concern{{
		Member: fullest.Name,
		Cause:  fmt.Sprintf("cached replies use %d %% of their room on %s; from 75 %% on, calls with a new id may be refused", fullest.Usage.RepliesPercent, fullest.Name),
		Next:   "Send fewer call ids, or return less from the calls that have one. If the replies are large, a larger disk gives more room.",
	}}
}
