package testkit

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// breaksFile has the lines of the previous release's list that are gone on purpose. They stand in paragraphs, each of
// which begins with a comment that gives the reason.
const breaksFile = "testdata/breaks.txt"

// KeepsReleased fails the test unless lines has every line of testdata/released-NAME.txt, the list of the previous
// release, except those in breaksFile. Each line states one fact that programs rely on, so that an addition adds lines
// and changes none.
//
// With WRITE_RELEASED=1 in the environment, it writes the list of a release that has none yet.
func KeepsReleased(t *testing.T, lines []string) {
	t.Helper()
	lines = slices.Compact(slices.Sorted(slices.Values(lines)))
	file := filepath.Join("testdata", "released-"+PreviousRelease(t).Name+".txt")
	if _, err := os.Stat(file); err != nil && os.Getenv("WRITE_RELEASED") != "" {
		if err := os.WriteFile(file, []byte(strings.Join(lines, "\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	released, err := os.ReadFile(file)
	if err != nil {
		t.Fatalf("%v; at the commit of a release, write its list with WRITE_RELEASED=1", err)
	}
	breaks, err := os.ReadFile(breaksFile)
	if err != nil && !os.IsNotExist(err) {
		t.Fatal(err)
	}
	for _, problem := range compareLists(string(released), string(breaks), lines) {
		t.Error(problem)
	}
}

// compareLists describes the released lines that are gone without a reason, and the accepted breaks that are none.
func compareLists(released, breaks string, lines []string) (problems []string) {
	gone := without(slices.Sorted(strings.SplitSeq(strings.TrimSpace(released), "\n")), lines)
	var accepted []string
	hasReason := false
	for line := range strings.SplitSeq(breaks, "\n") {
		switch {
		case line == "":
			hasReason = false
		case line[0] == '#':
			hasReason = true
		case !hasReason:
			problems = append(problems, fmt.Sprintf("%s gives no reason for: %s", breaksFile, line))
		default:
			accepted = append(accepted, line)
		}
	}
	slices.Sort(accepted)
	for _, line := range without(gone, accepted) {
		problems = append(problems, "released, and now gone or changed: "+line)
	}
	for _, line := range without(accepted, gone) {
		problems = append(problems, fmt.Sprintf("%s accepts what is no break: %s", breaksFile, line))
	}
	return problems
}

// without returns the lines that are not among others, which must be sorted.
func without(lines, others []string) []string {
	return slices.DeleteFunc(slices.Clone(lines), func(line string) bool {
		_, found := slices.BinarySearch(others, line)
		return found
	})
}
