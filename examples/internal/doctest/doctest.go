// Package doctest checks that a page of documentation is true: it runs the transcripts, and
// compares the listings with files that compile.
//
// A transcript is a console block. Lines that begin with $ are commands, and the lines after them
// are the expected output:
//
//	$ tickets take visa
//	1
//
// Main lets the test binary act as the program of the service. Its commands dev and serve run in
// the background until the test ends, and only their first output is compared. The command kill %2
// stops the second server that was started with &. Ports from 7300 to 7399 are replaced by free
// ones. If curl or redis-cli is not installed, a stand-in runs. Revisions, fractions, times and
// numbers of at least five digits may differ.
//
// A listing is a Go block after a comment that names its file, which must contain the listing:
//
//	<!-- examples/tickets/main.go -->
//
// In a page that changes its program, a listing can begin a new release; see RunReleases.
//
// The flag -rewrite replaces the expected output in the pages by the actual one.
package doctest

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// block is a fenced code block.
type block struct {
	language string
	file     string // named by the comment before the block
	lines    []string
	first    int // index of its first line in the page
}

var fileComment = regexp.MustCompile(`^<!-- (\S+) -->$`)

// blocks returns the code blocks of a page.
func blocks(lines []string) (found []block) {
	open, previous := false, ""
	for i, line := range lines {
		language, fence := strings.CutPrefix(line, "```")
		switch {
		case fence && open:
			open = false
		case fence:
			open = true
			b := block{language: language, first: i + 1}
			if match := fileComment.FindStringSubmatch(previous); match != nil {
				b.file = match[1]
			}
			found = append(found, b)
		case open:
			last := &found[len(found)-1]
			last.lines = append(last.lines, line)
		}
		if line != "" {
			previous = line
		}
	}
	return found
}

func mustRead(t testing.TB, path string) []string {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return strings.Split(strings.ReplaceAll(string(content), "\r\n", "\n"), "\n")
}

// CheckListings fails t for each listing of a page that differs from its file. File names are
// relative to root.
func CheckListings(t *testing.T, root, path string) {
	t.Helper()
	listings := 0
	for _, b := range blocks(mustRead(t, path)) {
		if b.language != "go" {
			continue
		}
		listings++
		if b.file == "" {
			t.Errorf("%s:%d: the listing needs a line <!-- file.go --> before it", path, b.first)
			continue
		}
		text := strings.Join(b.lines, "\n") + "\n"
		if file := strings.Join(mustRead(t, filepath.Join(root, b.file)), "\n"); !strings.Contains(file, text) {
			t.Errorf("%s:%d: %s does not contain this listing:\n%s", path, b.first, b.file, text)
		}
	}
	if listings == 0 {
		t.Errorf("%s has no listing", path)
	}
}

// CodeLines counts the lines of a Go file without empty lines and comments.
func CodeLines(t testing.TB, path string) (count int) {
	t.Helper()
	for _, line := range mustRead(t, path) {
		if line = strings.TrimSpace(line); line != "" && !strings.HasPrefix(line, "//") {
			count++
		}
	}
	return count
}
