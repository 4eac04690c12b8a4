package fault

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/internal/test/sim/disk"
	"github.com/quorate/quorate/internal/test/sim/draw"
	"github.com/quorate/quorate/internal/test/sim/feature"
	"github.com/quorate/quorate/internal/test/sim/plan"
	"github.com/quorate/quorate/internal/test/sim/world"
)

// rowChange makes a row of archiveRows wrong before it reaches the disk, as bad memory does. So all checksums are valid.
type rowChange struct {
	name  string
	row   int
	write func(batch *storage.Batch, key, value []byte)
}

func (c *rowChange) String() string { return c.name }

func flipValue(batch *storage.Batch, key, value []byte) {
	value[archiveRowBytes/2] ^= 1
	batch.Set(storage.Data, key, value)
}

var (
	wrongValue   = &rowChange{"a wrong value", flippedRow, flipValue}
	patchedValue = &rowChange{"a wrong value to which clients append", appendedRow, flipValue}
	lostRow      = &rowChange{"a missing row", missingRow, func(batch *storage.Batch, key, _ []byte) { batch.Delete(storage.Data, key) }}
	extraRow     = &rowChange{"an extra row", archiveCount - 1, func(batch *storage.Batch, key, value []byte) {
		key[len(key)-1]++
		batch.Set(storage.Data, key, value)
	}}
)

var _ = feature.Register(feature.Feature{
	Name: "damaged-value", Class: feature.ClassFault, NodesMin: 3, Needs: "verification", Prepare: storeArchive,
	Parts: []quorate.Part{archiveRows, quorate.Write[appendLine]("SIM.APPEND", "")},
	Inject: func(a *feature.Actor, f plan.Fault, target *world.Machine) {
		damageContents(a, f, target, draw.Pick(a.Random, wrongValue, lostRow, extraRow))
	},
})

var _ = feature.Register(feature.Feature{
	Name: "patched-value", Class: feature.ClassFault, NodesMin: 3, Needs: "verification", Prepare: storeArchive,
	Inject: func(a *feature.Actor, f plan.Fault, target *world.Machine) {
		appendToArchive(a)
		damageContents(a, f, target, patchedValue)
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
		return &world.Injury{Part: world.PartContents, Folder: folders[0], Change: change}, err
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
	if !slices.ContainsFunc(disk.TableFiles(fs), func(path string) bool { return findRow(fs, path, c.row) >= 0 }) {
		return false, nil // the folder may be an incomplete state
	}
	store, err := storage.Open(storage.Options{FS: fs, Dir: folder, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		return false, err
	}
	view := store.View()
	batch := view.Begin()
	for key, value := range view.Scan([]byte("archive\x00"), []byte("archive\x01")) {
		if changed = bytes.Contains(value, archiveRow(c.row)); changed {
			c.write(batch, bytes.Clone(key), bytes.Clone(value))
			break
		}
	}
	batch.Accept()
	err = batch.Commit(store.Meta())
	view.Release()
	return changed, errors.Join(err, store.Flush(), store.Close())
}
