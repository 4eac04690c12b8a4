package sim_test

import (
	"bytes"
	"context"
	"io"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// These faults flip one bit of a file, while its node runs or during a restart.

var _ = Register(Feature{
	Name: "damaged-file", Class: ClassFault, NodesMin: 3, Needs: "verification", Prepare: storeArchive,
	Inject: func(a *Actor, _ Fault, target *Machine) {
		if l := target.Running(); l != nil { // a backup makes the node write its tables
			ctx, cancel := context.WithTimeout(a.Quit, time.Second)
			defer cancel()
			_ = l.Node.Backup(ctx, io.Discard)
		}
		flipIn(a, target, PartState, Pick(a.Random, inColdRow, inTable, inTable, inNewest("MANIFEST-"), inNewest("OPTIONS-")))
	},
})

var _ = Register(Feature{
	Name: "damaged-log", Class: ClassFault, NodesMin: 3, Needs: "verification",
	Inject: func(a *Actor, _ Fault, target *Machine) { flipIn(a, target, PartPromises, inLog) },
})

var _ = Register(Feature{
	Name: "damaged-small-file", Class: ClassFault, NodesMin: 3, Needs: "verification",
	Inject: func(a *Actor, _ Fault, target *Machine) {
		switch choice := a.Random.IntN(5); {
		case choice == 0 && !a.Plan.Has("founder"): // a founder has no other list of the members
			flipIn(a, target, PartMembers, inMembers)
		case choice == 1:
			flipIn(a, target, PartPromises, inIdentity)
		case choice == 2:
			flipIn(a, target, PartPromises, inFile(DataDir+"/snapshot"))
		default:
			flipIn(a, target, PartPromises, inFile(LogDir+"/vote"))
		}
	},
})

// bytePicker chooses a byte on a disk. It returns an empty path if there is none.
type bytePicker func(r *rand.Rand, disk vfs.FS) (path string, at int64)

func flipIn(a *Actor, target *Machine, part DataPart, choose bytePicker) {
	injure(a, target, a.Random.IntN(2) == 0, func(p *Machine, fs vfs.FS) (*Injury, error) {
		path, at := choose(a.Random, fs)
		// A second bit could hide the first one from FlippedBit.IsIn.
		if path == "" || slices.ContainsFunc(p.OpenInjuries(part), func(i *Injury) bool { return i.Flip.Path == path }) {
			return nil, nil
		}
		flip, err := DamageFile(fs, path, at, a.Random.IntN(8))
		return &Injury{Part: part, Flip: flip}, err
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
	for _, path := range slices.Backward(TableFiles(fs)) {
		if at := findRow(fs, path, rottenRow); at >= 0 {
			return path, at
		}
	}
	return "", 0
}

// footerBytesMax bounds the footer of a table, whose padding nothing reads.
const footerBytesMax = 64

func inTable(r *rand.Rand, fs vfs.FS) (string, int64) {
	tables := TableFiles(fs)
	if len(tables) == 0 {
		return "", 0
	}
	return beforeEnd(r, fs, Pick(r, tables...), footerBytesMax)
}

// inNewest chooses a byte of the newest of Pebble's files with a prefix.
func inNewest(prefix string) bytePicker {
	return func(r *rand.Rand, fs vfs.FS) (string, int64) {
		folders := StateFolders(fs)
		if len(folders) == 0 {
			return "", 0
		}
		return beforeEnd(r, fs, NewestFile(fs, folders[0], prefix), 0)
	}
}

// inLog chooses a byte of any record, or of a recent one. Damage to the last batch of a log that was not closed looks like
// a torn write (package wal), and a power failure may still remove the batch that is last now.
func inLog(r *rand.Rand, fs vfs.FS) (string, int64) {
	spots, err := RecordPositions(fs)
	if err != nil || len(spots) == 0 {
		return "", 0
	}
	last := spots[len(spots)-1].Batch
	spots = slices.DeleteFunc(spots, func(s RecordPosition) bool { return s.Batch+2 > last })
	if len(spots) == 0 {
		return "", 0
	}
	s := Pick(r, Pick(r, spots...), spots[len(spots)-1])
	return s.Path, s.Offset + r.Int64N(s.Bytes)
}

// inIdentity chooses a byte of node.json after its version. A file with a higher version belongs to a newer release.
func inIdentity(r *rand.Rand, fs vfs.FS) (string, int64) {
	const path = DataDir + "/node.json"
	data, _ := ReadAll(fs, path)
	from := bytes.IndexByte(data, ',')
	if from < 0 {
		return "", 0
	}
	return path, int64(from + r.IntN(len(data)-from))
}

// inMembers chooses the first byte of members.json. The file has no checksum, so a start notices only a wrong syntax.
func inMembers(_ *rand.Rand, fs vfs.FS) (string, int64) {
	const path = DataDir + "/members.json"
	if data, _ := ReadAll(fs, path); len(data) == 0 {
		return "", 0
	}
	return path, 0
}
