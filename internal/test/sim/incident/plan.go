package incident

import (
	"fmt"
	"time"

	"github.com/quorate/quorate/internal/test/sim/disk"
	"github.com/quorate/quorate/internal/test/sim/draw"
	"github.com/quorate/quorate/internal/test/sim/plan"
)

// absence is what happens to a sound voter, before the damage.
type absence string

const (
	present   absence = "present"
	away      absence = "away"       // it returns, and catches up from the log
	farBehind absence = "far behind" // it returns, and needs a snapshot
	newDisk   absence = "new disk"   // it returns with an empty disk
	lost      absence = "lost"       // it never returns
)

// moment is the condition of the node whose data is damaged.
type moment string

const (
	running moment = "running"
	closed  moment = "closed"
	crashed moment = "crashed"
	// outage is a crash of all nodes. The sound member that has the last write returns last.
	outage moment = "outage"
)

// wrongRow is damage under valid checksums.
type wrongRow string

const (
	wrongValue wrongRow = "wrong value"
	missingRow wrongRow = "missing row"
	extraRow   wrongRow = "extra row"
)

// use is what a client does with the damaged row.
type use string

const (
	unused use = "nothing"
	edit   use = "append"
	// overwrite stores a value that has the damaged node's wrong byte, so that only a patch from that node would omit it.
	overwrite use = "overwrite"
)

// Story is what a seed decides about an incident.
type Story struct {
	// Nodes is 4 for three voters and a standby.
	Nodes int
	// Restored means that the cluster has begun from a backup, and Backups that it makes scheduled backups.
	Restored, Backups bool
	// Leads means that the damaged node leads.
	Leads bool
	Other absence
	When  moment
	// Either Row or File is set.
	Row  wrongRow
	File disk.DamageKind
	Use  use
	// Verified means that the operator verifies the cluster before the other member returns.
	Verified bool
}

// String lists the fields.
func (s Story) String() string {
	type fields Story
	return fmt.Sprintf("%+v", fields(s))
}

// NewStory draws the story of a seed.
func NewStory(seed uint64) Story {
	r := draw.Source(seed, "incident")
	s := Story{
		Nodes: draw.Pick(r, 1, 1, 2, 2, 3, 3, 3, 3, 4, 4), Restored: r.IntN(4) == 0, Leads: r.IntN(2) == 0, Verified: r.IntN(3) > 0,
		Other: draw.Pick(r, present, away, farBehind, newDisk, lost), When: draw.Pick(r, running, closed, closed, crashed, outage),
		File: draw.Pick(r, disk.Flipped, disk.Flipped, disk.Unreadable, disk.Missing), Use: draw.Pick(r, unused, edit, overwrite),
	}
	switch {
	case s.Nodes < 3:
		s.Other = present
	case s.Nodes > 3: // the standby matters only then
		s.Other = draw.Pick(r, s.Other, lost, lost)
	}
	if s.Nodes > 1 && r.IntN(5) < 2 { // a single node has nothing to compare its rows with
		s.Row, s.File, s.When = draw.Pick(r, wrongValue, wrongValue, wrongValue, missingRow, extraRow), "", closed
		s.Backups = r.IntN(3) == 0
	}
	return s
}

// Plan returns the machines and links of the story of a seed.
func Plan(seed uint64) plan.Plan {
	p := plan.NewBare(seed)
	p.Nodes, p.ElectionTimeout, p.ReplaceAfter = NewStory(seed).Nodes, time.Second, replaceAfter
	p.SnapshotEntries, p.TrailingEntries = snapshotEntries, snapshotEntries/2
	p.Verification.Interval = -1
	p.Clocks = plan.DrawRightClocks(p)
	return p
}

const (
	// snapshotEntries is more than a member misses that is only away.
	snapshotEntries = 60
	// replaceAfter is longer than any absence that ends.
	replaceAfter = time.Minute
	// idleTime is longer than the window in which a synced batch can be taken for a torn write.
	idleTime = 5 * time.Second
)
