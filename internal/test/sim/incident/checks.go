package incident

import (
	"slices"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/backup"
	"github.com/quorate/quorate/internal/test/sim/disk"
	"github.com/quorate/quorate/internal/test/sim/feature"
	"github.com/quorate/quorate/internal/test/sim/world"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
)

// stoppedMember is a node that is down, and the reason that it gives.
type stoppedMember struct {
	Name string
	Err  error
}

var stopCheck = feature.NewCheck(feature.Check[stoppedMember]{
	Name: "damage-stays", Promise: 11, Rule: "damage stops no sound member",
	Holds: func(e stoppedMember) bool { return e.Err == nil }, Broken: stoppedMember{Err: node.ErrRemoved},
})

var appliedCheck = feature.NewCheck(feature.Check[stoppedMember]{
	Name: "applied-entries", Promise: 11, Rule: "after a clean stop, damage to entries that the state has keeps no node down",
	Holds: func(e stoppedMember) bool { return e.Err == nil }, Broken: stoppedMember{Err: node.ErrRestart},
})

// checkAppliedEntries checks the first start after the damage.
func (in *incident) checkAppliedEntries() {
	if f := in.file; f != nil && in.story.When == closed && f.Kind != disk.Missing && strings.HasSuffix(f.Path, ".wal") {
		appliedCheck.On(in.World, stoppedMember{in.victim.name(), in.victim.err})
	}
}

// unrepaired is what is wrong with a cluster that had time to repair itself.
type unrepaired struct {
	Problem error
	Limit   limit
}

var repairCheck = feature.NewCheck(feature.Check[unrepaired]{
	Name: "repaired", Promise: 11, Rule: "damage is repaired, without the operator unless a limit applies",
	Holds: func(e unrepaired) bool { return e.Problem == nil || e.Limit != noLimit },
	Sound: unrepaired{node.ErrRestart, noSoundMajority}, Broken: unrepaired{Problem: node.ErrRestart},
})

// remainingVoters is how many voters answer, after a standby had time to replace a lost one.
type remainingVoters struct{ Count int }

var standbyCheck = feature.NewCheck(feature.Check[remainingVoters]{
	Name: "standby", Promise: 11, Rule: "a damaged voter that runs blocks no replacement",
	Holds: func(e remainingVoters) bool { return e.Count >= 3 }, Sound: remainingVoters{3}, Broken: remainingVoters{2},
})

// checkStandby is called before the operator acts.
func (in *incident) checkStandby() {
	if in.story.Nodes > 3 && in.victim.node != nil {
		standbyCheck.On(in.World, remainingVoters{countVoters(in.victim.node.Status(in.Ctx))})
	}
}

// countVoters counts the voters that answer.
func countVoters(s node.Status) int {
	return len(slices.DeleteFunc(slices.Clone(s.Members), func(m node.Member) bool { return !m.Voter || !m.Reached }))
}

// missedRecovery is what a damaged node says some time after its cluster was recovered without it.
type missedRecovery struct {
	Err   error
	After time.Duration
}

var recoveryCheck = feature.NewCheck(feature.Check[missedRecovery]{
	Name: "recovery-noticed", Promise: 11, Rule: "a damaged node notices a recovery",
	Holds: func(e missedRecovery) bool { return e.After < patience }, Broken: missedRecovery{After: patience},
})

// answers is how the answers of a node differ from what the clients have stored.
type answers struct {
	Name  string
	Wrong []kv.Key
	// Reported means that the status shows a difference or damage, so that the operator has still to decide.
	Reported bool
	Limit    limit
}

var answersCheck = feature.NewCheck(feature.Check[answers]{
	Name: "right-rows", Promise: 11, Rule: "after damage, a node has each acknowledged write and no other, or the status reports the difference",
	Holds: func(e answers) bool {
		onlyDamaged := !slices.ContainsFunc(e.Wrong, func(key kv.Key) bool { return key != damagedKey && key != extraKey })
		return len(e.Wrong) == 0 || onlyDamaged && (e.Reported || e.Limit != noLimit)
	},
	Sound: answers{Wrong: []kv.Key{damagedKey}, Reported: true}, Broken: answers{Wrong: []kv.Key{lastKey}, Reported: true},
})

// rightCopies is who has the right version of a row in which the members differ, before the operator has acted.
type rightCopies struct {
	Holders int
	Limit   limit
}

var lastCopyCheck = feature.NewCheck(feature.Check[rightCopies]{
	Name: "last-right-copy", Promise: 11, Rule: "the last right copy of a row is never replaced without the operator",
	Holds: func(e rightCopies) bool { return e.Holders > 0 || e.Limit != noLimit }, Sound: rightCopies{Holders: 1},
})

// checkRows checks the rows of all running nodes. problem is nil if the cluster claims to be healthy.
func (in *incident) checkRows(problem error) {
	allRight := problem == nil
	var found []answers
	for _, m := range in.running() {
		wrong, _ := in.wrongKeys(m.node) // a damaged node may refuse to answer
		reported := in.story.Row != "" && problem != nil && slices.ContainsFunc(m.node.Status(in.Ctx).Attention, func(c node.Concern) bool {
			return c.Kind == "members_differ" || c.Kind == "damage"
		})
		allRight = allRight && len(wrong) == 0
		found = append(found, answers{m.name(), wrong, reported, in.mayStayWrong()})
	}
	if in.story.Row != "" && in.story.Use != overwrite && !allRight {
		lastCopyCheck.On(in.World, rightCopies{len(in.holders()), in.mayStayWrong()})
	}
	for _, one := range found {
		answersCheck.On(in.World, one)
	}
}

// checkRestart checks that no damage is left which shows only at a start.
func (in *incident) checkRestart() {
	in.closeAll()
	in.startAll()
	in.repair()
}

// restoredRow is the damaged row in a restore to a moment at which a member had wrong contents.
type restoredRow struct {
	Right bool
	Limit limit
}

var restoreCheck = feature.NewCheck(feature.Check[restoredRow]{
	Name: "restore-avoids-damage", Promise: 9, Rule: "a restore avoids a backup that is known to be suspect",
	Holds: func(e restoredRow) bool { return e.Right || e.Limit != noLimit }, Sound: restoredRow{Right: true},
})

// checkRestore restores a moment at which the victim had its wrong row.
func (in *incident) checkRestore(at time.Time) {
	if !in.story.Backups || in.story.Use != unused {
		return
	}
	in.put("filler", []byte("a write after the moment"))
	in.pass(3 * backupEvery)
	fs := vfs.NewCrashableMem()
	r, err := backup.OpenAt(in.Ctx, in.BackupLocation(), kv.Service.Name(), backup.Point{Time: at})
	if err == nil {
		defer r.Close()
		_, err = node.Restore(kv.Service, world.OnDisk(fs), r)
	}
	if err != nil {
		in.Fail("restorable", "restore %v: %v", at, err)
		return
	}
	restoreCheck.On(in.World, restoredRow{disk.CountRows(fs, firstValue(rowCount-1)) == 1, in.mayStayWrong()})
}
