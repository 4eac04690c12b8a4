package fault

import (
	"bytes"
	"context"
	"io"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/internal/test/sim/disk"
	"github.com/quorate/quorate/internal/test/sim/draw"
	"github.com/quorate/quorate/internal/test/sim/feature"
	"github.com/quorate/quorate/internal/test/sim/plan"
	"github.com/quorate/quorate/internal/test/sim/world"
)

// These faults flip one bit of a file, while its node runs or during a restart.

var _ = feature.Register(feature.Feature{
	Name: "damaged-file", Class: feature.ClassFault, NodesMin: 3, Needs: "verification", Prepare: storeArchive,
	Inject: func(a *feature.Actor, _ plan.Fault, target *world.Machine) {
		if l := target.Running(); l != nil { // a backup makes the node write its tables
			ctx, cancel := context.WithTimeout(a.Quit, time.Second)
			defer cancel()
			_ = l.Node.Backup(ctx, io.Discard)
		}
		flipIn(a, target, world.PartState, draw.Pick(a.Random, inColdRow, inTable, inTable, inNewest("MANIFEST-"), inNewest("OPTIONS-")))
	},
})

var _ = feature.Register(feature.Feature{
	Name: "damaged-log", Class: feature.ClassFault, NodesMin: 3, Needs: "verification",
	Inject: func(a *feature.Actor, _ plan.Fault, target *world.Machine) {
		flipIn(a, target, world.PartPromises, inLog)
	},
})

var _ = feature.Register(feature.Feature{
	Name: "damaged-small-file", Class: feature.ClassFault, NodesMin: 3, Needs: "verification",
	Inject: func(a *feature.Actor, _ plan.Fault, target *world.Machine) {
		switch choice := a.Random.IntN(5); {
		case choice == 0 && !a.Plan.Has("founder"): // a founder has no other list of the members
			flipIn(a, target, world.PartMembers, inMembers)
		case choice == 1:
			flipIn(a, target, world.PartPromises, inIdentity)
		case choice == 2:
			flipIn(a, target, world.PartPromises, inFile(disk.DataDir+"/snapshot"))
		default:
			flipIn(a, target, world.PartPromises, inFile(disk.LogDir+"/vote"))
		}
	},
})

// bytePicker chooses a byte on a disk. It returns an empty path if there is none.
type bytePicker func(r *rand.Rand, disk vfs.FS) (path string, at int64)

func flipIn(a *feature.Actor, target *world.Machine, part world.DataPart, choose bytePicker) {
	injure(a, target, a.Random.IntN(2) == 0, func(p *world.Machine, fs vfs.FS) (*world.Injury, error) {
		path, at := choose(a.Random, fs)
		// A second bit could hide the first one from FlippedBit.IsIn.
		if path == "" || slices.ContainsFunc(p.OpenInjuries(part), func(i *world.Injury) bool { return i.Flip.Path == path }) {
			return nil, nil
		}
		flip, err := disk.DamageFile(fs, path, at, a.Random.IntN(8))
		return &world.Injury{Part: part, Flip: flip}, err
	})
}

// inFile chooses any byte of a file.
func inFile(path string) bytePicker {
	return func(r *rand.Rand, disk vfs.FS) (string, int64) { return beforeEnd(r, disk, path, 0) }
}

// beforeEnd chooses a byte of a file, except its last ones.
func beforeEnd(r *rand.Rand, disk vfs.FS, path string, except int64) (string, int64) {
	info, err := disk.Stat(path)
	if err != nil || info.Size() <= except {
		return "", 0
	}
	return path, r.Int64N(info.Size() - except)
}

// inColdRow chooses a byte that only a verification, a comparison, a compaction or a snapshot reads.
func inColdRow(_ *rand.Rand, fs vfs.FS) (string, int64) {
	for _, path := range slices.Backward(disk.TableFiles(fs)) {
		if at := findRow(fs, path, rottenRow); at >= 0 {
			return path, at
		}
	}
	return "", 0
}

// footerBytesMax bounds the footer of a table, whose padding nothing reads.
const footerBytesMax = 64

func inTable(r *rand.Rand, fs vfs.FS) (string, int64) {
	tables := disk.TableFiles(fs)
	if len(tables) == 0 {
		return "", 0
	}
	return beforeEnd(r, fs, draw.Pick(r, tables...), footerBytesMax)
}

// inNewest chooses a byte of the newest of Pebble's files with a prefix.
func inNewest(prefix string) bytePicker {
	return func(r *rand.Rand, fs vfs.FS) (string, int64) {
		folders := disk.StateFolders(fs)
		if len(folders) == 0 {
			return "", 0
		}
		return beforeEnd(r, fs, disk.NewestFile(fs, folders[0], prefix), 0)
	}
}

// inLog chooses a byte of any record, or of a recent one. Damage to the last batch of a log that was not closed looks like
// a torn write (package wal), and a power failure may still remove the batch that is last now.
func inLog(r *rand.Rand, fs vfs.FS) (string, int64) {
	spots, err := disk.RecordPositions(fs)
	if err != nil || len(spots) == 0 {
		return "", 0
	}
	last := spots[len(spots)-1].Batch
	spots = slices.DeleteFunc(spots, func(s disk.RecordPosition) bool { return s.Batch+2 > last })
	if len(spots) == 0 {
		return "", 0
	}
	s := draw.Pick(r, draw.Pick(r, spots...), spots[len(spots)-1])
	return s.Path, s.Offset + r.Int64N(s.Bytes)
}

// inIdentity chooses a byte of node.json after its version. A file with a higher version belongs to a newer release.
func inIdentity(r *rand.Rand, fs vfs.FS) (string, int64) {
	const path = disk.DataDir + "/node.json"
	data, _ := disk.ReadAll(fs, path)
	from := bytes.IndexByte(data, ',')
	if from < 0 {
		return "", 0
	}
	return path, int64(from + r.IntN(len(data)-from))
}

// inMembers chooses the first byte of members.json. The file has no checksum, so a start notices only a wrong syntax.
func inMembers(_ *rand.Rand, fs vfs.FS) (string, int64) {
	const path = disk.DataDir + "/members.json"
	if data, _ := disk.ReadAll(fs, path); len(data) == 0 {
		return "", 0
	}
	return path, 0
}
