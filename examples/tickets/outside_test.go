package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/quorate/quorate/examples/internal/doctest"
	"github.com/quorate/quorate/internal/test/testkit"
)

// linesMax limits the length of the program, with imports and comments.
const linesMax = 19

func TestProgram_Length(t *testing.T) {
	program, err := os.ReadFile("main.go")
	if err != nil {
		t.Fatal(err)
	}
	if lines := strings.Count(string(program), "\n"); lines > linesMax {
		t.Errorf("main.go has %d lines, want at most %d", lines, linesMax)
	}
}

// A user builds the program in a module that requires this one. Its go.mod and go.sum are copied
// from this module, so the build needs no download.
func TestProgram_InOwnModule(t *testing.T) {
	testkit.Long(t)
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	mustCopy(t, filepath.Join(dir, "go.mod"), filepath.Join(root, "go.mod"))
	mustRun(t, dir, "go", "mod", "edit", "-module=example.com/tickets",
		"-require=github.com/quorate/quorate@v0.0.0", "-replace=github.com/quorate/quorate="+root)
	mustCopy(t, filepath.Join(dir, "go.sum"), filepath.Join(root, "go.sum"))
	mustCopy(t, filepath.Join(dir, "main.go"), "main.go")
	mustRun(t, dir, "go", "build", "-mod=readonly", "-buildvcs=false", "-o", "outside", ".")
	doctest.RunProgram(t, service.Name(), filepath.Join(dir, "outside"), "README.md")
}

// mustRun runs a command offline and outside any workspace. It keeps GOFLAGS, so that nothing is compiled again.
func mustRun(t *testing.T, dir, name string, args ...string) {
	t.Helper()
	command := exec.CommandContext(t.Context(), name, args...)
	command.Dir = dir
	command.Env = append(os.Environ(), "GOWORK=off", "GOPROXY=off")
	if out, err := command.CombinedOutput(); err != nil {
		t.Fatalf("%s %s: %v\n%s", name, strings.Join(args, " "), err, out)
	}
}

func mustCopy(t *testing.T, to, from string) {
	t.Helper()
	content, err := os.ReadFile(from)
	if err != nil {
		t.Fatal(err)
	}
	mustWrite(t, to, string(content))
}

func mustWrite(t *testing.T, path, content string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
}
