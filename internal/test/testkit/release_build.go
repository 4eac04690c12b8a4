package testkit

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"testing"
)

// Program returns the path of the release's quorate program. It is built from git history and kept in the user's
// cache directory, since it never changes. Program skips the test in the small size, and for a middle release unless the
// size is soak.
func (r Release) Program(t testing.TB) string {
	t.Helper()
	source := r.source(t)
	program := filepath.Join(filepath.Dir(source), runtime.Version()+"-"+runtime.GOOS+"-"+runtime.GOARCH, Executable("quorate"))
	err := createOnce(filepath.Dir(program), func(dir string) error {
		return buildIn(source, "./cmd/quorate", filepath.Join(dir, filepath.Base(program)))
	})
	if err != nil {
		t.Fatalf("build release %s: %v", r.Name, err)
	}
	return program
}

// Build builds a user's program, which is one Go file, with the release's library and returns its path. It skips
// the test as Program does.
func (r Release) Build(t testing.TB, file string) string {
	t.Helper()
	program := filepath.Join(t.TempDir(), Executable("program"))
	file, err := filepath.Abs(file)
	if err == nil {
		err = buildIn(r.source(t), file, program)
	}
	if err != nil {
		t.Fatalf("build %s with release %s: %v", file, r.Name, err)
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

// source returns a folder with the release's files. Its path is stable, because Go caches objects by path.
func (r Release) source(t testing.TB) string {
	t.Helper()
	Long(t)
	if r.isInTheMiddle(Releases(t)) && !Soaking() {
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

// buildIn builds a package or a file with the module in the folder source.
func buildIn(source, target, program string) error {
	if err := refuseUnapprovedRaft(source); err != nil {
		return err
	}
	// Without inlining and debug information, compiling takes two fifths less.
	const quickly = "-gcflags=github.com/quorate/quorate/...=-l -c=1 -dwarf=false"
	return goIn(source, "build", quickly, "-ldflags=-w", "-buildvcs=false", "-o", program, target)
}
