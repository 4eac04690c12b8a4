package sim_test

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

var _ = register(feature{
	name: "damaged-value", class: classFault, nodesMin: 3, needs: "verification", prepare: storeArchive,
	parts: []quorate.Part{archiveRows, quorate.Write[appendLine]("SIM.APPEND", "")},
	inject: func(a *actor, f fault, target *machine) {
		damageContents(a, f, target, pick(a.random, wrongValue, lostRow, extraRow))
	},
})

var _ = register(feature{
	name: "patched-value", class: classFault, nodesMin: 3, needs: "verification", prepare: storeArchive,
	inject: func(a *actor, f fault, target *machine) {
		appendToArchive(a)
		damageContents(a, f, target, patchedValue)
		for range 1 + a.random.IntN(8) {
			appendToArchive(a)
			a.wait(pick(a.random, 0, 10*time.Millisecond, time.Second))
		}
	},
})

// damageContents changes a row during a restart. If the fault aims at the leader, the node then becomes the leader again.
func damageContents(a *actor, f fault, target *machine, change *rowChange) {
	done := injure(a, target, false, func(p *machine, disk vfs.FS) (*injury, error) {
		folders := stateFolders(disk)
		if len(folders) != 1 || len(p.openInjuries(partContents, partState)) > 0 {
			return nil, nil
		}
		// Two nodes get the same change. With three different contents, one snapshot could leave no majority at all.
		for _, other := range a.findInjuries(func(i *injury) bool { return i.isContents() && i.isOpen() }) {
			change = other.change.(*rowChange)
		}
		changed, err := change.apply(disk, folders[0])
		if !changed {
			return nil, err
		}
		return &injury{part: partContents, folder: folders[0], change: change}, err
	})
	if done != nil && f.Aim == "leader" {
		makeLeader(a, done.machine)
	}
}

// makeLeader moves leadership to a machine once its node has caught up, unless other faults prevent that.
func makeLeader(a *actor, p *machine) {
	a.wait(a.plan.ElectionTimeout)
	if l := p.running(); l != nil {
		ctx, cancel := context.WithTimeout(a.quit, 3*time.Second)
		defer cancel()
		a.disturb(0)
		a.logEvent("n%d is made the leader: %v", p.index, l.node.MakeLeader(ctx, l.id))
	}
}

// apply makes the change through the store of a stopped node, and reports whether that store has the row.
func (c *rowChange) apply(disk vfs.FS, folder string) (changed bool, err error) {
	if !slices.ContainsFunc(tableFiles(disk), func(path string) bool { return findRow(disk, path, c.row) >= 0 }) {
		return false, nil // the folder may be an incomplete state
	}
	store, err := storage.Open(storage.Options{FS: disk, Dir: folder, Log: slog.New(slog.DiscardHandler)})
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
