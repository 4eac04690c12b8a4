package sim_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/storage"
)

// archiveRows holds rows that are written once and that no workload reads.
var archiveRows = quorate.NewTable[int, []byte]("archive")

const archiveCount, archiveRowBytes = 12, 4 << 10

// randomBytes returns bytes that depend only on a number, and cannot be compressed.
func randomBytes(number, size int) []byte {
	var key [32]byte
	binary.LittleEndian.PutUint64(key[:], uint64(number))
	data := make([]byte, size)
	rand.NewChaCha8(key).Read(data)
	return data
}

// archiveRow returns the right content of a row of archiveRows.
func archiveRow(key int) []byte { return randomBytes(-1-key, archiveRowBytes) }

func storeArchive(a *actor) {
	for key := range archiveCount {
		a.mustUpdate("store the archive", func(tx *quorate.Tx) error {
			archiveRows.Put(tx, key, archiveRow(key))
			return nil
		})
	}
}

// injuries is the damage of a run. All of it is on one machine, which is a minority.
type injuries struct {
	machine atomic.Pointer[machine]
	// value and file are when a value and a file were damaged; 0 if none was.
	value, file atomic.Int64
}

// The rows that are damaged. They lie in different blocks of a file.
const flippedRow, rottenRow = 2, 8

// One bit of a value changes before it reaches the disk, so all checksums are valid.
var _ = register(feature{
	name: "damaged-value", class: classFault, nodesMin: 3, parts: []quorate.Part{archiveRows}, prepare: storeArchive,
	inject: func(a *actor, _ fault, target *machine) {
		a.injure(target, &stateOf[injuries](a.simulation).value, flipValue)
	},
})

// One bit of a file changes that nothing reads.
var _ = register(feature{
	name: "damaged-file", class: classFault, nodesMin: 3, prepare: storeArchive,
	inject: func(a *actor, _ fault, target *machine) {
		a.injure(target, &stateOf[injuries](a.simulation).file, func(disk vfs.FS) (bool, error) { return flipInTables(disk, archiveRow(rottenRow)) })
	},
})

// failedCloseTime is enough for a store that has met damage to release its lock, which it does in the background.
const failedCloseTime = 100 * time.Millisecond

// injure damages the state of a node during a restart, unless that kind of damage has been done.
func (a *actor) injure(target *machine, when *atomic.Int64, damage func(vfs.FS) (bool, error)) {
	injured := &stateOf[injuries](a.simulation).machine
	injured.CompareAndSwap(nil, target)
	p := injured.Load()
	p.restartWith(func() {
		if when.Load() != 0 {
			return
		}
		done, err := damage(p.image)
		time.Sleep(failedCloseTime)
		a.logEvent("%s on n%d: %v, %v", a.feature.name, p.index, done, err)
		if done { // the error may be due to earlier damage
			p.hardware.damaged.Store(true)
			a.activate()
			when.Store(int64(a.now()))
		}
	})
}

// stateFolders returns the folders of a data directory that hold a state.
func stateFolders(disk vfs.FS) (folders []string) {
	names, _ := disk.List(dataDir) // an empty disk has none
	for _, name := range names {
		if strings.HasPrefix(name, "state-") {
			folders = append(folders, dataDir+"/"+name)
		}
	}
	return folders
}

// tableFiles returns the paths of Pebble's tables.
func tableFiles(disk vfs.FS) (paths []string) {
	for _, folder := range stateFolders(disk) {
		names, _ := disk.List(folder) // a running node may have just deleted it
		for _, name := range names {
			if strings.HasSuffix(name, ".sst") {
				paths = append(paths, folder+"/"+name)
			}
		}
	}
	return paths
}

// flipped returns a copy of a row with the damage that these faults do.
func flipped(row []byte) []byte {
	row = slices.Clone(row)
	row[len(row)/2] ^= 1
	return row
}

// findInTables returns the position of the middle of a row in each table that has the row.
func findInTables(disk vfs.FS, row []byte) map[string]int64 {
	found := make(map[string]int64)
	for _, path := range tableFiles(disk) {
		data, _ := readAll(disk, path) // a running node may have just deleted it
		if at := bytes.Index(data, row[len(row)/2:][:32]); at >= 0 {
			found[path] = int64(at)
		}
	}
	return found
}

// flipInTables flips a bit of a row in the files, and reports whether any file has the row.
func flipInTables(disk vfs.FS, row []byte) (done bool, err error) {
	found := findInTables(disk, row)
	for path, at := range found {
		err = errors.Join(err, flipBit(disk, path, at, 0))
	}
	return len(found) > 0, err
}

// flipValue rewrites a row through the store of a stopped node.
func flipValue(disk vfs.FS) (done bool, err error) {
	folders, row := stateFolders(disk), archiveRow(flippedRow)
	if len(folders) != 1 {
		return false, nil
	}
	store, err := storage.Open(storage.Options{FS: disk, Dir: folders[0], Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		return false, err
	}
	view := store.View()
	batch := view.Begin()
	for key, value := range view.Scan([]byte("archive\x00"), []byte("archive\x01")) {
		if done = bytes.Contains(value, row); done {
			batch.Set(storage.Data, key, bytes.Replace(value, row, flipped(row), 1))
			break
		}
	}
	batch.Accept()
	batch.Commit(store.Meta())
	view.Release()
	return done, errors.Join(store.Flush(), store.Close())
}
