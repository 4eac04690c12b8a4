package memdisk

import (
	"bytes"
	"path"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Overwrite damages, in place, the first bytes of each file that matches a pattern of path.Match for each part of its path,
// such as "data", "state-*", "*.sst". It fails the test if there is no such file.
func Overwrite(t testing.TB, disk vfs.FS, patterns ...string) {
	t.Helper()
	paths := []string{""}
	for _, pattern := range patterns {
		var matches []string
		for _, dir := range paths {
			names, _ := disk.List(dir) // a file has no matches
			for _, name := range names {
				if ok, _ := path.Match(pattern, name); ok {
					matches = append(matches, disk.PathJoin(dir, name))
				}
			}
		}
		paths = matches
	}
	if len(paths) == 0 {
		t.Fatalf("no file matches %q", patterns)
	}
	for _, name := range paths {
		file, err := disk.OpenReadWrite(name, vfs.WriteCategoryUnspecified)
		if err != nil {
			t.Fatal(err)
		}
		_, err = file.WriteAt(bytes.Repeat([]byte{0xa5}, 24), 0)
		if closed := file.Close(); err != nil || closed != nil {
			t.Fatal(err, closed)
		}
	}
}
