package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
)

// releaseTable has a line for each release: its name, its commit and its cluster level.
const releaseTable = "internal/test/testkit/releases.txt"

var releaseLine = regexp.MustCompile(`^(v\d+\.\d+\.\d+)\s+([0-9a-f]{40})\s+\d+$`)

// git runs git in a folder and returns its output, trimmed.
func git(dir string, args ...string) (string, error) {
	out, err := output(exec.Command("git", append([]string{"-C", dir}, args...)...))
	return strings.TrimSpace(string(out)), err
}

// createTags creates the missing tags of the releases in the repository around a folder: all of them, or none. It never
// moves a tag, since module proxies keep what a version first pointed to.
func createTags(dir string) error {
	top, err := git(dir, "rev-parse", "--show-toplevel")
	if err != nil {
		return err
	}
	table, err := os.ReadFile(filepath.Join(top, releaseTable))
	if err != nil {
		return err
	}
	var updates strings.Builder
	releases := 0
	for line := range strings.Lines(strings.TrimPrefix(string(table), "\ufeff")) {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		fields := releaseLine.FindStringSubmatch(line)
		if fields == nil {
			return fmt.Errorf("%s: %.100q is not a name, a full commit hash and a level, in UTF-8", releaseTable, line)
		}
		releases++
		name, commit := fields[1], fields[2]
		if _, err := git(top, "cat-file", "-e", commit+"^{commit}"); err != nil {
			return fmt.Errorf("the repository lacks commit %s of %s: check %s, or run git fetch --unshallow", commit, name, releaseTable)
		}
		tagged, err := git(top, "rev-parse", "--verify", "--quiet", "refs/tags/"+name+"^{commit}")
		if err != nil {
			fmt.Fprintf(&updates, "create refs/tags/%s %s\n", name, commit)
		} else if tagged != commit {
			return fmt.Errorf("the tag %s points to %s, but %s names %s", name, tagged, releaseTable, commit)
		}
	}
	if releases == 0 {
		return fmt.Errorf("%s lists no release; its lines must end with LF or CRLF", releaseTable)
	}
	update := exec.Command("git", "-C", top, "update-ref", "--stdin")
	update.Stdin = strings.NewReader(updates.String())
	_, err = output(update)
	return err
}
