package fault

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/sim/disk"
	"github.com/quorate/quorate/internal/test/sim/draw"
	"github.com/quorate/quorate/internal/test/sim/feature"
	"github.com/quorate/quorate/internal/test/sim/plan"
	"github.com/quorate/quorate/internal/test/sim/world"
)

// rowChange makes a row of archiveRows wrong.
type rowChange struct {
	name string
	// source is the row that write gets, and row the one that is wrong afterwards.
	source, row int
	write       disk.RowChange
}

func (c *rowChange) String() string { return c.name }

// flipInRow returns the change of any one byte of a row.
func flipInRow(r *rand.Rand, name string, row int) *rowChange {
	at := draw.Pick(r, r.IntN(16), r.IntN(archiveRowBytes), archiveRowBytes-1)
	return &rowChange{fmt.Sprintf("%s at byte %d", name, at), row, row, disk.FlipValue(archiveRow(row), at)}
}

var (
	lostRow  = &rowChange{"a missing row", missingRow, missingRow, disk.LoseRow}
	extraRow = &rowChange{"an extra row", archiveCount - 1, archiveCount, disk.AddRow}
)

var _ = feature.Register(feature.Feature{
	Name: "damaged-value", Class: feature.ClassFault, NodesMin: 3, Needs: "verification", Prepare: storeArchive,
	Parts: []quorate.Part{archiveRows, quorate.Write[appendLine]("SIM.APPEND", ""), quorate.Write[mendRow]("SIM.MEND", "")},
	Inject: func(a *feature.Actor, f plan.Fault, target *world.Machine) {
		damageContents(a, f, target, draw.Pick(a.Random, flipInRow(a.Random, "a wrong value", flippedRow), lostRow, extraRow))
		for range a.Random.IntN(3) {
			readFromArchive(a, flippedRow)
		}
		if a.Wait(draw.Within(a.Random, 3*time.Second)) && a.Random.IntN(2) == 0 {
			ctx, cancel := context.WithTimeout(a.Ctx, 5*time.Second)
			defer cancel()
			_, err := quorate.Do(ctx, a.Program().Client, mendRow{Key: flippedRow})
			a.LogEvent("a client overwrites the row that may be wrong: %v", err)
		}
	},
})

var _ = feature.Register(feature.Feature{
	Name: "patched-value", Class: feature.ClassFault, NodesMin: 3, Needs: "verification", Prepare: storeArchive,
	Inject: func(a *feature.Actor, f plan.Fault, target *world.Machine) {
		appendToArchive(a)
		damageContents(a, f, target, flipInRow(a.Random, "a wrong value to which clients append", appendedRow))
		for range 1 + a.Random.IntN(8) {
			appendToArchive(a)
			a.Wait(draw.Pick(a.Random, 0, 10*time.Millisecond, time.Second))
		}
	},
})

// damageContents changes a row during a restart. If the fault aims at the leader, the node then becomes the leader again.
func damageContents(a *feature.Actor, f plan.Fault, target *world.Machine, change *rowChange) {
	done := injure(a, target, false, func(p *world.Machine, fs vfs.FS) (*world.Injury, error) {
		folders := disk.StateFolders(fs)
		if len(folders) != 1 || len(p.OpenInjuries(world.PartContents, world.PartState)) > 0 {
			return nil, nil
		}
		// Two nodes get the same change. With three different contents, one snapshot could leave no majority at all.
		for _, other := range a.FindInjuries(func(i *world.Injury) bool { return i.IsContents() && i.IsOpen() }) {
			change = other.Change.(*rowChange)
		}
		changed, err := change.apply(fs, folders[0])
		if !changed {
			return nil, err
		}
		return &world.Injury{Part: world.PartContents, Folder: folders[0], Change: change, Row: change.row}, err
	})
	if done != nil && f.Aim == "leader" {
		makeLeader(a, done.Machine)
	}
}

// makeLeader moves leadership to a machine once its node has caught up, unless other faults prevent that.
func makeLeader(a *feature.Actor, p *world.Machine) {
	a.Wait(a.Plan.ElectionTimeout)
	if l := p.Running(); l != nil {
		ctx, cancel := context.WithTimeout(a.Quit, 3*time.Second)
		defer cancel()
		a.Disturb(0)
		a.LogEvent("n%d is made the leader: %v", p.Index, l.Node.MakeLeader(ctx, l.ID))
	}
}

// apply makes the change through the store of a stopped node, and reports whether that store has the row.
func (c *rowChange) apply(fs vfs.FS, folder string) (changed bool, err error) {
	if !slices.ContainsFunc(disk.TableFiles(fs), func(path string) bool { return findRow(fs, path, c.source) >= 0 }) {
		return false, nil // the folder may be an incomplete state
	}
	return disk.ChangeRow(fs, folder, archiveRow(c.source), c.write)
}
