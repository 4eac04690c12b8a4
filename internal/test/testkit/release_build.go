package testkit

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"testing"
)

// Program returns the path of the release's quorate program. It is built from git history and kept in the user's
// cache directory, since it never changes. Program skips the test in the small size, and for a release before the
// previous one unless the size is soak or FounderAt has returned it.
func (r Release) Program(t testing.TB) string {
	t.Helper()
	source := r.Source(t)
	program := filepath.Join(filepath.Dir(source), runtime.Version()+"-"+runtime.GOOS+"-"+runtime.GOARCH, Executable("quorate"))
	err := createOnce(filepath.Dir(program), func(dir string) error {
		return buildIn(source, filepath.Join(dir, filepath.Base(program)), "./cmd/quorate")
	})
	if err != nil {
		t.Fatalf("build release %s: %v", r.Name, err)
	}
	return program
}

// Build builds a user's program, which is some Go files of one folder, with the release's library and returns its
// path. It skips the test as Program does.
func (r Release) Build(t testing.TB, files ...string) string {
	t.Helper()
	program := filepath.Join(t.TempDir(), Executable("program"))
	var paths []string
	for _, file := range files {
		path, err := filepath.Abs(file)
		if err != nil {
			t.Fatal(err)
		}
		paths = append(paths, path)
	}
	if err := buildIn(r.Source(t), program, paths...); err != nil {
		t.Fatalf("build %s with release %s: %v", files, r.Name, err)
	}
	return program
}

// Executable returns the file name of a program on this system.
func Executable(name string) string {
	if runtime.GOOS == "windows" {
		return name + ".exe"
	}
	return name
}

// Source returns a folder with the release's files, which must not be changed. Its path is stable, because Go caches
// objects by path. It skips the test as Program does.
func (r Release) Source(t testing.TB) string {
	t.Helper()
	Long(t)
	if r != PreviousRelease(t) && !r.isFounder && !Soaking() {
		t.Skipf("the tests with %s run with -tags=long,soak", r.Name)
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		cache = t.TempDir()
	}
	r.requireCommit(t)
	source := filepath.Join(cache, "quorate-released-programs", r.Commit, "source")
	err = createOnce(source, func(dir string) error { return ExtractRelease(r.Commit, dir) })
	if err != nil {
		t.Fatalf("extract release %s: %v", r.Name, err)
	}
	return source
}

// createOnce creates and fills a folder atomically, unless it exists. If several processes do so, the first one wins.
func createOnce(folder string, fill func(dir string) error) error {
	if _, err := os.Stat(folder); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(folder), 0o755); err != nil {
		return err
	}
	partial, err := os.MkdirTemp(filepath.Dir(folder), "partial")
	if err != nil {
		return err
	}
	defer os.RemoveAll(partial)
	if err := fill(partial); err != nil {
		return err
	}
	err = os.Rename(partial, folder)
	if _, missing := os.Stat(folder); missing == nil {
		return nil
	}
	return err
}

// buildIn builds a package or some files with the module in the folder source.
func buildIn(source, program string, targets ...string) error {
	if err := refuseUnapprovedRaft(source); err != nil {
		return err
	}
	// Without inlining and debug information, compiling takes two fifths less.
	const quickly = "-gcflags=github.com/quorate/quorate/...=-l -c=1 -dwarf=false"
	return goIn(source, append([]string{"build", quickly, "-ldflags=-w", "-buildvcs=false", "-o", program}, targets...)...)
}
