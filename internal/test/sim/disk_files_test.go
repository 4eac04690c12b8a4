package sim_test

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

// removedDir is where the files of a removed data directory go.
const removedDir = "elsewhere"

// copyOf returns a disk with everything that was written, synced or not.
func copyOf(disk *vfs.MemFS) *vfs.MemFS {
	return disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 100, RNG: rand.New(rand.NewPCG(0, 0))})
}

func readAll(fs vfs.FS, path string) ([]byte, error) {
	file, err := fs.Open(path)
	if err != nil {
		return nil, err
	}
	data, err := io.ReadAll(file)
	return data, errors.Join(err, file.Close())
}

func readJSON(fs vfs.FS, path string, into any) bool {
	data, err := readAll(fs, path)
	return err == nil && json.Unmarshal(data, into) == nil
}

// stateFolders returns the folders of a data directory that hold a state.
func stateFolders(disk vfs.FS) []string { return filesWith(disk, dataDir, "state-") }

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

// newestFile returns the last result of filesWith, or "".
func newestFile(disk vfs.FS, folder, prefix string) string {
	paths := filesWith(disk, folder, prefix)
	if len(paths) == 0 {
		return ""
	}
	return paths[len(paths)-1]
}

// isSuperseded reports whether a file is an earlier manifest, which Pebble keeps and never reads.
func isSuperseded(disk vfs.FS, file string) bool {
	return strings.HasPrefix(path.Base(file), "MANIFEST-") && file != newestFile(disk, path.Dir(file), "MANIFEST-")
}

// tableFiles returns the paths of Pebble's tables.
func tableFiles(disk vfs.FS) (paths []string) {
	for _, folder := range stateFolders(disk) {
		paths = append(paths, filesWith(disk, folder, "")...)
	}
	return slices.DeleteFunc(paths, func(path string) bool { return !strings.HasSuffix(path, ".sst") })
}
