package disk

import (
	"encoding/json"
	"errors"
	"hash/crc32"
	"io"
	"maps"
	"math/rand/v2"
	"path"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// RemovedDir is where the files of a removed data directory go.
const RemovedDir = "elsewhere"

// CopyOf returns a disk with everything that was written, synced or not.
func CopyOf(disk *vfs.MemFS) *vfs.MemFS {
	return disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 100, RNG: rand.New(rand.NewPCG(0, 0))})
}

// ReadAll returns the contents of a file.
func ReadAll(fs vfs.FS, path string) ([]byte, error) {
	file, err := fs.Open(path)
	if err != nil {
		return nil, err
	}
	data, err := io.ReadAll(file)
	return data, errors.Join(err, file.Close())
}

// ReadJSON decodes a file, and reports whether it could.
func ReadJSON(fs vfs.FS, path string, into any) bool {
	data, err := ReadAll(fs, path)
	return err == nil && json.Unmarshal(data, into) == nil
}

// StateFolders returns the folders of a data directory that hold a state.
func StateFolders(disk vfs.FS) []string { return filesWith(disk, DataDir, "state-") }

// filesWith returns the sorted paths of the files in a folder whose name has a prefix.
func filesWith(disk vfs.FS, folder, prefix string) (paths []string) {
	names, _ := disk.List(folder) // a running node may have just deleted it
	for _, name := range slices.Sorted(slices.Values(names)) {
		if strings.HasPrefix(name, prefix) {
			paths = append(paths, folder+"/"+name)
		}
	}
	return paths
}

// NewestFile returns the last result of filesWith, or "".
func NewestFile(disk vfs.FS, folder, prefix string) string {
	paths := filesWith(disk, folder, prefix)
	if len(paths) == 0 {
		return ""
	}
	return paths[len(paths)-1]
}

// IsSuperseded reports whether a file is an earlier manifest, which Pebble keeps and never reads.
func IsSuperseded(disk vfs.FS, file string) bool {
	return strings.HasPrefix(path.Base(file), "MANIFEST-") && file != NewestFile(disk, path.Dir(file), "MANIFEST-")
}

// TableFiles returns the paths of Pebble's tables.
func TableFiles(disk vfs.FS) (paths []string) {
	for _, folder := range StateFolders(disk) {
		paths = append(paths, filesWith(disk, folder, "")...)
	}
	return slices.DeleteFunc(paths, func(path string) bool { return !strings.HasSuffix(path, ".sst") })
}

// Listing has the checksum of each file of a data directory, by its path.
type Listing map[string]uint32

// List returns the files of the data directory on a disk.
func List(disk vfs.FS) Listing {
	all := make(Listing)
	for paths := []string{DataDir}; len(paths) > 0; paths = paths[1:] {
		if info, err := disk.Stat(paths[0]); err == nil && info.IsDir() {
			paths = append(paths, filesWith(disk, paths[0], "")...)
		} else if data, err := ReadAll(disk, paths[0]); err == nil {
			all[paths[0]] = crc32.ChecksumIEEE(data)
		}
	}
	return all
}

// Changes returns the paths of the files that a later listing has gained, lost or changed. It omits those that hold no
// data: locks, and a node's notes on its own damage.
func (l Listing) Changes(later Listing) (paths []string) {
	either := maps.Clone(l)
	maps.Copy(either, later)
	for _, file := range slices.Sorted(maps.Keys(either)) {
		before, had := l[file]
		after, has := later[file]
		if name := path.Base(file); (had != has || before != after) && name != "LOCK" && name != "integrity.json" {
			paths = append(paths, file)
		}
	}
	return paths
}
