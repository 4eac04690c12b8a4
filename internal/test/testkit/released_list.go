package testkit

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// KeepsReleased fails the test unless lines has every line of each file testdata/released-COMMIT.txt. Each line states
// one fact that programs rely on, so that an addition adds lines and changes none.
//
// A list is written once, by the calling test in a checkout of the released commit. The lists of 6dd6c22 are older
// than their tests, which were copied there:
//
//	git worktree add ../released 6dd6c22
//	git ls-files '*released_*.go' | xargs cp --parents -t ../released
//	(cd ../released && WRITE_RELEASED=6dd6c22 go test -run Released_List ./cli ./metrics)
//	for p in cli metrics; do cp ../released/$p/testdata/released-6dd6c22.txt $p/testdata; done
func KeepsReleased(t testing.TB, lines []string) {
	t.Helper()
	lines = slices.Compact(slices.Sorted(slices.Values(lines)))
	if commit := os.Getenv("WRITE_RELEASED"); commit != "" {
		if err := writeReleased(filepath.Join("testdata", "released-"+commit+".txt"), lines); err != nil {
			t.Fatal(err)
		}
	}
	files, err := filepath.Glob(filepath.Join("testdata", "released-*.txt"))
	if err != nil || len(files) == 0 {
		t.Fatalf("there is no list of a release: %v", err)
	}
	for _, file := range files {
		content, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, line := range strings.Split(strings.TrimSpace(string(content)), "\n") {
			if _, kept := slices.BinarySearch(lines, line); !kept {
				t.Errorf("released, and now gone or changed: %s (%s)", line, file)
			}
		}
	}
}

// writeReleased writes a list. It never replaces one.
func writeReleased(name string, lines []string) error {
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		return err
	}
	file, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return err
	}
	defer file.Close()
	_, err = file.WriteString(strings.Join(lines, "\n") + "\n")
	return err
}
