package procs

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/test/testkit"
)

// Quorate is the package of the program quorate.
const Quorate = "github.com/quorate/quorate/cmd/quorate"

// Build builds target, which is a package or a Go file, and returns the path of the program in the directory out. The
// go command runs in the directory source, whose module determines the versions of the dependencies.
func Build(ctx context.Context, source, target, out string) (string, error) {
	name := strings.TrimSuffix(filepath.Base(filepath.Join(source, target)), ".go")
	program := filepath.Join(out, testkit.Executable(name))
	build := exec.CommandContext(ctx, "go", "build", "-o", program, target)
	build.Dir = source
	// Temporary files of an interrupted build are removed with out.
	build.Env = append(build.Environ(), "GOTMPDIR="+out, "TMPDIR="+out)
	build.Cancel = func() error { return build.Process.Signal(os.Interrupt) }
	build.WaitDelay = 10 * time.Second
	if printed, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build %s in %s: %w\n%s", target, source, err, printed)
	}
	return program, nil
}

// MustBuild is Build into a temporary directory of the test.
func MustBuild(t testing.TB, source, target string) string {
	t.Helper()
	program, err := Build(t.Context(), source, target, t.TempDir())
	must(t, err)
	return program
}

// RunWithQuorate builds the program quorate in the directory source, stores its path in program, and runs the tests.
// It returns the exit code for TestMain.
func RunWithQuorate(m *testing.M, source string, program *string) int {
	dir, err := os.MkdirTemp("", "quorate")
	if err == nil {
		defer os.RemoveAll(dir)
		*program, err = Build(context.Background(), source, Quorate, dir)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return m.Run()
}
