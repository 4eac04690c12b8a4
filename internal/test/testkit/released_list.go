package testkit

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// addedList has the lines that the lists testdata/released-*.txt lack. Those lists are frozen, and cover the releases
// up to v0.3.0. This one is kept current, so the commit of each later release contains its own list.
const addedList = "testdata/added.txt"

// KeepsReleased fails the test unless lines has every line that a release had. Each line states one fact that programs
// rely on, so that an addition adds lines and changes none. folder is the test's path from the root of the repository.
//
// With WRITE_ADDED=1 in the environment, it records the new lines.
func KeepsReleased(t *testing.T, folder string, lines []string) {
	t.Helper()
	lines = slices.Compact(slices.Sorted(slices.Values(lines)))
	files, err := filepath.Glob(filepath.Join("testdata", "released-*.txt"))
	if err != nil || len(files) == 0 {
		t.Fatalf("there is no list of a release: %v", err)
	}
	added := lines
	for _, file := range files {
		released := readLines(t, file)
		mustKeep(t, file, released, lines)
		added = without(added, released)
	}
	checkAdded(t, folder, added)
	ForReleases(t, 0, func(t *testing.T, r Release) {
		list, _ := r.File(t, folder+"/"+addedList)
		mustKeep(t, r.Name, splitLines(list), lines)
	})
}

func mustKeep(t *testing.T, source string, released, lines []string) {
	t.Helper()
	for _, line := range without(released, lines) {
		t.Errorf("released, and now gone or changed: %s (%s)", line, source)
	}
}

// checkAdded fails the test unless addedList has exactly the given lines.
func checkAdded(t *testing.T, folder string, added []string) {
	t.Helper()
	if os.Getenv("WRITE_ADDED") != "" {
		content := strings.Join(slices.Concat(added, []string{""}), "\n")
		if err := os.WriteFile(addedList, []byte(content), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if recorded := readLines(t, addedList); !slices.Equal(recorded, added) {
		t.Errorf("%s lacks %q, and should not have %q; update it with: WRITE_ADDED=1 go test ./%s -run %s",
			addedList, without(added, recorded), without(recorded, added), folder, t.Name())
	}
}

func readLines(t *testing.T, file string) []string {
	t.Helper()
	content, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return splitLines(string(content))
}

// splitLines returns the lines of a list, sorted.
func splitLines(list string) []string {
	return slices.Sorted(strings.FieldsFuncSeq(list, func(r rune) bool { return r == '\n' || r == '\r' }))
}

// without returns the lines that are not among others, which must be sorted.
func without(lines, others []string) []string {
	return slices.DeleteFunc(slices.Clone(lines), func(line string) bool {
		_, found := slices.BinarySearch(others, line)
		return found
	})
}
