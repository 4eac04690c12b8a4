package api_test

import (
	"bytes"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/test/testkit"
)

const module = "github.com/quorate/quorate"

// The examples of the previous release compile with this library after the steps of the changelog, in a user's module. They
// include all listings of its tutorial. At the soak size, their tests run too.
func TestPreviousRelease_Examples(t *testing.T) {
	examples := releasedExamples(t)
	dir := t.TempDir()
	copyExamples(t, examples, dir)
	takeUpgradeSteps(t, dir)
	for _, listing := range []string{"tickets/main.go", "guide/main.go", "guide/queue/queue_test.go", "guide/v2/queue/queue.go"} {
		if _, err := os.Stat(filepath.Join(dir, listing)); err != nil {
			t.Errorf("a listing of the tutorial is missing: %v", err)
		}
	}
	mustWriteFile(t, filepath.Join(dir, "go.mod"), []byte("module user\n\ngo 1.27\n"))
	mustWriteFile(t, filepath.Join(dir, "go.work"), []byte("go 1.27\n\nuse .\nuse "+strconv.Quote(thisModule(t))+"\n"))
	mustGo(t, dir, filepath.Join(dir, "go.work"), "vet", "-mod=readonly", "./...")
	if testkit.Soaking() {
		mustGo(t, dir, filepath.Join(dir, "go.work"), "test", "-mod=readonly", "-tags=long", "-vet=off", "-count=1", "./...")
	}
}

// The examples that are modules of their own compile after the steps of the changelog.
func TestPreviousRelease_ExampleModules(t *testing.T) {
	if !testkit.Soaking() {
		t.Skip("it compiles gRPC and more, and runs with -tags=long,soak")
	}
	modules, err := filepath.Glob(filepath.Join(releasedExamples(t), "*", "go.mod"))
	if err != nil || len(modules) == 0 {
		t.Fatalf("the release has no such example: %v", err)
	}
	for _, file := range modules {
		dir := filepath.Join(t.TempDir(), filepath.Base(filepath.Dir(file)))
		if err := os.CopyFS(dir, os.DirFS(filepath.Dir(file))); err != nil {
			t.Fatal(err)
		}
		takeUpgradeSteps(t, filepath.Dir(dir))
		mustGo(t, dir, "off", "mod", "edit", "-replace="+module+"="+thisModule(t))
		mustGo(t, dir, "off", "build", "-mod=mod", "./...")
	}
}

// releasedExamples returns the folder with the examples of the previous release.
func releasedExamples(t *testing.T) string {
	if strconv.IntSize < 64 {
		t.Skip("the examples contain a node, which does not build for 32 bits")
	}
	return filepath.Join(testkit.PreviousRelease(t).Source(t), "examples")
}

var packageClause = regexp.MustCompile(`(?m)^package \w+\n`)

// copyExamples copies the examples of the root module into the module "user". It leaves out what no user can compile: the
// project's helpers, and the tests of each package that uses them.
func copyExamples(t *testing.T, from, to string) {
	err := fs.WalkDir(os.DirFS(from), ".", func(name string, entry fs.DirEntry, err error) error {
		path := filepath.Join(from, name)
		switch {
		case err != nil:
			return err
		case entry.IsDir():
			if _, err := os.Stat(filepath.Join(path, "go.mod")); err == nil || name == "internal" {
				return fs.SkipDir
			}
			return os.MkdirAll(filepath.Join(to, name), 0o755)
		case strings.HasSuffix(name, "_test.go") && testsUseInternals(t, filepath.Dir(path)):
			return nil
		}
		content, err := os.ReadFile(path)
		if clause := packageClause.Find(content); clause != nil && strings.HasSuffix(name, ".go") && !strings.HasSuffix(name, "_test.go") {
			// With any test file, go test starts the package, and so runs its calls of Define.
			mustWriteFile(t, filepath.Join(to, filepath.Dir(name), "starts_test.go"), clause)
		}
		mustWriteFile(t, filepath.Join(to, name), bytes.ReplaceAll(content, []byte(`"`+module+"/examples/"), []byte(`"user/`)))
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

// takeUpgradeSteps changes the copied examples as the changelog tells their authors to.
func takeUpgradeSteps(t *testing.T, dir string) {
	steps := filepath.Join(thisModule(t), "internal/test/api/testdata/upgrade-steps.patch")
	examples, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("git", "apply", "--unidiff-zero", "--allow-empty")
	for _, example := range examples { // an example that is a module is copied alone
		cmd.Args = append(cmd.Args, "--include="+example.Name()+"/*")
	}
	cmd.Args = append(cmd.Args, steps)
	// Inside a repository, git would take the paths from its root, and skip them all.
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "GIT_CEILING_DIRECTORIES="+filepath.Dir(dir))
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
}

func testsUseInternals(t *testing.T, dir string) bool {
	files, _ := filepath.Glob(filepath.Join(dir, "*_test.go")) // the pattern is valid
	for _, file := range files {
		content, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if bytes.Contains(content, []byte(module+"/internal/")) || bytes.Contains(content, []byte(module+"/examples/internal/")) {
			return true
		}
	}
	return false
}

func thisModule(t *testing.T) string {
	root, err := filepath.Abs("../../..")
	if err != nil {
		t.Fatal(err)
	}
	return root
}

func mustWriteFile(t *testing.T, name string, content []byte) {
	t.Helper()
	if err := os.WriteFile(name, content, 0o644); err != nil {
		t.Fatal(err)
	}
}

// mustGo runs the go command in a folder, with a value for GOWORK.
func mustGo(t *testing.T, dir, workspace string, args ...string) {
	t.Helper()
	cmd := exec.Command("go", args...)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "GOWORK="+workspace)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
}
