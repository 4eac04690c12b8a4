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

var _ = register(feature{
	name: "damaged-file", class: classFault, nodesMin: 3, needs: "verification", prepare: storeArchive,
	inject: func(a *actor, _ fault, target *machine) {
		if l := target.running(); l != nil { // a backup makes the node write its tables
			ctx, cancel := context.WithTimeout(a.quit, time.Second)
			defer cancel()
			_ = l.node.Backup(ctx, io.Discard)
		}
		flipIn(a, target, partState, pick(a.random, inColdRow, inTable, inTable, inNewest("MANIFEST-"), inNewest("OPTIONS-")))
	},
})

var _ = register(feature{
	name: "damaged-log", class: classFault, nodesMin: 3, needs: "verification",
	inject: func(a *actor, _ fault, target *machine) { flipIn(a, target, partPromises, inLog) },
})

var _ = register(feature{
	name: "damaged-small-file", class: classFault, nodesMin: 3, needs: "verification",
	inject: func(a *actor, _ fault, target *machine) {
		switch choice := a.random.IntN(5); {
		case choice == 0 && !a.plan.has("founder"): // a founder has no other list of the members
			flipIn(a, target, partMembers, inMembers)
		case choice == 1:
			flipIn(a, target, partPromises, inIdentity)
		case choice == 2:
			flipIn(a, target, partPromises, inFile(dataDir+"/snapshot"))
		default:
			flipIn(a, target, partPromises, inFile(logDir+"/vote"))
		}
	},
})

// bytePicker chooses a byte on a disk. It returns an empty path if there is none.
type bytePicker func(r *rand.Rand, disk vfs.FS) (path string, at int64)

func flipIn(a *actor, target *machine, part dataPart, choose bytePicker) {
	injure(a, target, a.random.IntN(2) == 0, func(p *machine, disk vfs.FS) (*injury, error) {
		path, at := choose(a.random, disk)
		// A second bit could hide the first one from flippedBit.isIn.
		if path == "" || slices.ContainsFunc(p.openInjuries(part), func(i *injury) bool { return i.flip.path == path }) {
			return nil, nil
		}
		flip, err := damageFile(disk, path, at, a.random.IntN(8))
		return &injury{part: part, flip: flip}, err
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
func inColdRow(_ *rand.Rand, disk vfs.FS) (string, int64) {
	for _, path := range slices.Backward(tableFiles(disk)) {
		if at := findRow(disk, path, rottenRow); at >= 0 {
			return path, at
		}
	}
	return "", 0
}

// footerBytesMax bounds the footer of a table, whose padding nothing reads.
const footerBytesMax = 64

func inTable(r *rand.Rand, disk vfs.FS) (string, int64) {
	tables := tableFiles(disk)
	if len(tables) == 0 {
		return "", 0
	}
	return beforeEnd(r, disk, pick(r, tables...), footerBytesMax)
}

// inNewest chooses a byte of the newest of Pebble's files with a prefix.
func inNewest(prefix string) bytePicker {
	return func(r *rand.Rand, disk vfs.FS) (string, int64) {
		folders := stateFolders(disk)
		if len(folders) == 0 {
			return "", 0
		}
		return beforeEnd(r, disk, newestFile(disk, folders[0], prefix), 0)
	}
}

// inLog chooses a byte of any record, or of a recent one. Damage to the last batch of a log that was not closed looks like
// a torn write (package wal), and a power failure may still remove the batch that is last now.
func inLog(r *rand.Rand, disk vfs.FS) (string, int64) {
	spots, err := recordPositions(disk)
	if err != nil || len(spots) == 0 {
		return "", 0
	}
	last := spots[len(spots)-1].batch
	spots = slices.DeleteFunc(spots, func(s recordPosition) bool { return s.batch+2 > last })
	if len(spots) == 0 {
		return "", 0
	}
	s := pick(r, pick(r, spots...), spots[len(spots)-1])
	return s.path, s.offset + r.Int64N(s.bytes)
}

// inIdentity chooses a byte of node.json after its version. A file with a higher version belongs to a newer release.
func inIdentity(r *rand.Rand, disk vfs.FS) (string, int64) {
	const path = dataDir + "/node.json"
	data, _ := readAll(disk, path)
	from := bytes.IndexByte(data, ',')
	if from < 0 {
		return "", 0
	}
	return path, int64(from + r.IntN(len(data)-from))
}

// inMembers chooses the first byte of members.json. The file has no checksum, so a start notices only a wrong syntax.
func inMembers(_ *rand.Rand, disk vfs.FS) (string, int64) {
	const path = dataDir + "/members.json"
	if data, _ := readAll(disk, path); len(data) == 0 {
		return "", 0
	}
	return path, 0
}
