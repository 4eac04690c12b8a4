package testkit

import (
	_ "embed"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/base/level"
)

//go:embed releases.txt
var releaseTable string

var releaseLine = regexp.MustCompile(`^(v\d+\.\d+\.\d+)\s+([0-9a-f]{40})\s+(\d{1,3})$`)

// Release is a line of releases.txt.
type Release struct {
	Name, Commit string
	// Level is the highest cluster level that the release supports. It is 0 for v0.1.0, which has no levels.
	Level int
	// isFounder is true if FounderAt has chosen an older release. Its program is then built at the full size too.
	isFounder bool
}

func parseReleases(table string) (all []Release, err error) {
	for line := range strings.Lines(table) {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		fields := releaseLine.FindStringSubmatch(line)
		if fields == nil {
			return nil, fmt.Errorf("releases.txt: %q is not a name, a full commit hash and a level", line)
		}
		level, _ := strconv.Atoi(fields[3]) // it has only digits
		all = append(all, Release{Name: fields[1], Commit: fields[2], Level: level})
	}
	return all, nil
}

// Releases returns all releases, oldest first.
func Releases(t testing.TB) []Release {
	t.Helper()
	all, err := parseReleases(releaseTable)
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// PreviousRelease returns the newest release. It is the only one whose programs, clients and nodes must work with this code.
func PreviousRelease(t testing.TB) Release {
	t.Helper()
	all := Releases(t)
	return all[len(all)-1]
}

// ForReleases runs a subtest, of stored data, for each release that supports at least the given cluster level.
func ForReleases(t *testing.T, level int, test func(*testing.T, Release)) {
	t.Helper()
	for _, r := range Releases(t) {
		if r.Level >= level {
			t.Run(r.Name, func(t *testing.T) { test(t, r) })
		}
	}
}

// LevelOfLargeRows is the first cluster level with rows over 1 MiB. Only a raised size limit leads to it.
const LevelOfLargeRows = 3

// HasObservers reports whether the release has --never-vote.
func (r Release) HasObservers() bool {
	return !slices.Contains([]string{"v0.1.0", "v0.2.0", "v0.3.0", "v0.4.0"}, r.Name)
}

// ForLevels runs a subtest for each cluster level from which a rolling upgrade may start. founder is the newest release
// that forms a cluster at that level, with EnvAt. Such a cluster keeps its level until its upgrade is finished.
func ForLevels(t *testing.T, test func(t *testing.T, founder Release, level int)) {
	t.Helper()
	for at := level.WrittenMin; at <= PreviousRelease(t).Level; at++ {
		t.Run(fmt.Sprint("level", at), func(t *testing.T) { test(t, FounderAt(t, at), at) })
	}
}

// FounderAt returns the newest release that forms a cluster at a level.
func FounderAt(t testing.TB, level int) (founder Release) {
	t.Helper()
	for _, r := range Releases(t) {
		if r.Level == level {
			founder = r
		}
	}
	founder.isFounder = founder != PreviousRelease(t)
	return founder
}

// SizeLimitAt returns the size limit of the nodes in a test of a cluster level. 0 stands for the default limit.
func SizeLimitAt(level int) int {
	if level < LevelOfLargeRows {
		return 0
	}
	return 4 << 20
}

// EnvAt returns the whole environment of the quorate program in a test of a cluster level. It is never nil.
func EnvAt(level int) []string {
	if limit := SizeLimitAt(level); limit > 0 {
		return []string{fmt.Sprint("QUORATE_SIZE_LIMIT=", limit)}
	}
	return []string{}
}

// ReleaseNamed returns one release, for a test of behavior that only this release has.
func ReleaseNamed(t testing.TB, name string) Release {
	t.Helper()
	for _, r := range Releases(t) {
		if r.Name == name {
			return r
		}
	}
	t.Fatalf("releases.txt has no release %s", name)
	return Release{}
}

// File returns a file of the release, by its path from the root of the repository, and whether the release has it.
func (r Release) File(t testing.TB, path string) (content string, found bool) {
	t.Helper()
	r.requireCommit(t)
	if len(mustGit(t, "ls-tree", "--full-tree", r.Commit, "--", path)) == 0 {
		return "", false
	}
	return string(mustGit(t, "show", r.Commit+":"+path)), true
}

// requireCommit skips the test if the checkout lacks the release.
func (r Release) requireCommit(t testing.TB) {
	t.Helper()
	if _, err := git("cat-file", "-e", r.Commit+"^{commit}"); err != nil {
		SkipMissing(t, "the checkout lacks release %s: run git fetch --unshallow", r.Name)
	}
}

func mustGit(t testing.TB, args ...string) []byte {
	t.Helper()
	out, err := git(args...)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// git runs git in the root of the repository.
func git(args ...string) ([]byte, error) {
	root, err := exec.Command("git", "rev-parse", "--show-toplevel").Output()
	if err != nil {
		return nil, fmt.Errorf("find the repository: %w", err)
	}
	var log strings.Builder
	cmd := exec.Command("git", args...)
	cmd.Dir, cmd.Stderr = strings.TrimSpace(string(root)), &log
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%s: %w: %s", cmd, err, &log)
	}
	return out, nil
}
