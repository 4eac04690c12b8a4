package lint_test

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/test/testkit"
)

var (
	// storedMark finds the mark of code for stored data, also a malformed one. Its group is the rest of the line.
	storedMark = regexp.MustCompile(`\bStored\((v.*)`)
	// mixedMark finds the mark of code for a rolling upgrade, in the same way.
	mixedMark = regexp.MustCompile(`\bMixed\((v.*)`)
	// keptForPrograms finds the marks of code that only old programs need.
	keptForPrograms = regexp.MustCompile(`\bLegacy\(|\bDeprecated:`)
)

// checkMarks finds code that is kept for old programs, marks of stored data that name no release, code for a rolling
// upgrade from another release than the previous one, and files named stored_v*.go without a mark.
func checkMarks(files []file, releases []testkit.Release) (broken []string) {
	previous := releases[len(releases)-1].Name
	for _, f := range files {
		marked := false
		for _, group := range f.syntax.Comments {
			if found := keptForPrograms.FindString(group.Text()); found != "" {
				broken = append(broken, fmt.Sprintf("%s: %s marks code for old programs; delete the code", f.at(group), found))
			}
			for _, match := range mixedMark.FindAllStringSubmatch(group.Text(), -1) {
				if !strings.HasPrefix(match[1], previous+"):") {
					broken = append(broken, fmt.Sprintf("%s: want Mixed(%s):, the only start of a rolling upgrade; delete the code for an older one",
						f.at(group), previous))
				}
			}
			for _, match := range storedMark.FindAllStringSubmatch(group.Text(), -1) {
				marked = true
				isNamed := func(r testkit.Release) bool { return strings.HasPrefix(match[1], r.Name+"):") }
				if !slices.ContainsFunc(releases, isNamed) {
					broken = append(broken, fmt.Sprintf("%s: want Stored(vX.Y.Z): with a release of releases.txt", f.at(group)))
				}
			}
		}
		if !marked && !f.test && strings.HasPrefix(path.Base(f.path), "stored_v") {
			broken = append(broken, f.path+": no comment Stored(vX.Y.Z): names the newest release whose data needs the file")
		}
	}
	return broken
}

func TestMarks_AreOnlyForStoredDataAndThePreviousRelease(t *testing.T) {
	files, err := moduleFiles()
	if err != nil {
		t.Fatal(err)
	}
	for _, line := range checkMarks(files, testkit.Releases(t)) {
		t.Error(line)
	}
}

func TestMarks_FindWhatIsPlanted(t *testing.T) {
	previous := testkit.PreviousRelease(t).Name
	for _, c := range []struct {
		path, comment string
		broken        int
	}{
		{"kv/stored_v010.go", "Stored(v0.1.0): old rows.", 0},
		{"kv/stored_v010_test.go", "Old rows.", 0},
		{"kv/scan.go", "See FromStored(values).", 0},
		{"kv/stored_v010.go", "Old rows.", 1},
		{"kv/scan.go", "Stored(v0.0.9): no such release.", 1},
		{"kv/scan.go", "Stored(v0.1.0) lacks its colon.", 1},
		{"kv/scan.go", "Mixed(" + previous + "): its nodes send no reason.", 0},
		{"kv/scan_test.go", "Mixed(v0.6.0): the baseline has moved.", 1},
		{"kv/scan.go", "Mixed(" + previous + ") lacks its colon.", 1},
		{"kv/scan.go", "Legacy" + "(v0.6.0): old clients.", 1},
		{"kv/scan.go", "Deprecated" + ": Use Scan.", 1},
	} {
		files, err := load(tree(map[string]string{c.path: "package kv\n// " + c.comment}))
		if err != nil {
			t.Fatal(err)
		}
		if broken := checkMarks(files, testkit.Releases(t)); len(broken) != c.broken {
			t.Errorf("%s with %q: found %q, want %d lines", c.path, c.comment, broken, c.broken)
		}
	}
}
