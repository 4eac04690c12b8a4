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

// legacyMark finds the mark of code for an older release, also a malformed one. Its group is the rest of the line.
var legacyMark = regexp.MustCompile(`\bLegacy\((.*)`)

// checkLegacyMarks finds marks that name no release, and files named legacy*.go without a mark.
func checkLegacyMarks(files []file, releases []testkit.Release) (broken []string) {
	for _, f := range files {
		if f.test {
			continue
		}
		marked := false
		for _, group := range f.syntax.Comments {
			for _, match := range legacyMark.FindAllStringSubmatch(group.Text(), -1) {
				marked = true
				isNamed := func(r testkit.Release) bool { return strings.HasPrefix(match[1], r.Name+"):") }
				if !slices.ContainsFunc(releases, isNamed) {
					broken = append(broken, fmt.Sprintf("%s: want Legacy(vX.Y.Z): with a release of releases.txt", f.at(group)))
				}
			}
		}
		if !marked && strings.HasPrefix(path.Base(f.path), "legacy") {
			broken = append(broken, f.path+": no comment Legacy(vX.Y.Z): names the newest release that needs the file")
		}
	}
	return broken
}

func TestLegacyMarks_NameAReleaseAndAreInEachLegacyFile(t *testing.T) {
	files, err := moduleFiles()
	if err != nil {
		t.Fatal(err)
	}
	for _, line := range checkLegacyMarks(files, testkit.Releases(t)) {
		t.Error(line)
	}
}

func TestLegacyMarks_FindWhatIsPlanted(t *testing.T) {
	for _, c := range []struct {
		path, comment string
		broken        int
	}{
		{"kv/legacy.go", "Legacy(v0.1.0): old names.", 0},
		{"kv/legacy_test.go", "Old names.", 0},
		{"kv/scan.go", "See FromLegacy(list).", 0},
		{"kv/legacy_scan.go", "Old names.", 1},
		{"kv/scan.go", "Legacy(v0.0.9): no such release.", 1},
		{"kv/scan.go", "Legacy(v0.1.0) lacks its colon.", 1},
	} {
		files, err := load(tree(map[string]string{c.path: "package kv\n// " + c.comment}))
		if err != nil {
			t.Fatal(err)
		}
		if broken := checkLegacyMarks(files, testkit.Releases(t)); len(broken) != c.broken {
			t.Errorf("%s with %q: found %q, want %d lines", c.path, c.comment, broken, c.broken)
		}
	}
}
