package testkit

import (
	"archive/zip"
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

// Release returns the path of the quorate program of a released commit. The program is built from git
// history, and kept in the user's cache directory, since it never changes. Release skips the test in the small size, and
// if the checkout lacks the commit.
func Release(t testing.TB, commit string) string {
	t.Helper()
	Long(t)
	out, err := exec.Command("git", "rev-parse", "--path-format=absolute", "--git-common-dir").Output()
	if err != nil {
		SkipMissing(t, "release %s cannot be built outside a git checkout", commit)
	}
	gitDir := strings.TrimSpace(string(out))
	archive, err := exec.Command("git", "--git-dir", gitDir, "archive", "--format=zip", commit).Output()
	if err != nil {
		SkipMissing(t, "the checkout lacks release %s: run git fetch --unshallow", commit)
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		cache = gitDir
	}
	folder := filepath.Join(cache, "quorate-releases", strings.Join([]string{commit, runtime.Version(), runtime.GOOS, runtime.GOARCH}, "-"))
	name := "quorate"
	if runtime.GOOS == "windows" {
		name += ".exe"
	}
	program := filepath.Join(folder, name)
	if _, err := os.Stat(program); err == nil {
		return program
	}
	if err := build(archive, folder, name); err != nil {
		t.Fatalf("build release %s: %v", commit, err)
	}
	return program
}

// build builds the program of an archived commit as folder/name. Several tests may do so at the same time.
func build(archive []byte, folder, name string) error {
	files, err := zip.NewReader(bytes.NewReader(archive), int64(len(archive)))
	if err != nil {
		return err
	}
	if err := os.MkdirAll(folder, 0o755); err != nil {
		return err
	}
	source, err := os.MkdirTemp(folder, "source")
	if err != nil {
		return err
	}
	defer os.RemoveAll(source)
	if err := os.CopyFS(source, files); err != nil {
		return err
	}
	// Without inlining and debug information, compiling takes two fifths less.
	const quickly = "-gcflags=github.com/quorate/quorate/...=-l -c=1 -dwarf=false"
	cmd := exec.Command("go", "build", quickly, "-ldflags=-w", "-buildvcs=false", "-o", name, "./cmd/quorate")
	cmd.Dir, cmd.Env = source, append(os.Environ(), "CGO_ENABLED=0", "GOWORK=off")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%w\n%s", err, out)
	}
	// A link never replaces a program that another test is running.
	if err := os.Link(filepath.Join(source, name), filepath.Join(folder, name)); !errors.Is(err, os.ErrExist) {
		return err
	}
	return nil
}
