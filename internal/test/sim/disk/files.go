package disk

import (
	"encoding/json"
	"errors"
	"io"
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
