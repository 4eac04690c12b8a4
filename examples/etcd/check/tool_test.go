//go:build linux && soak

package check

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/test/procs"
	"github.com/quorate/quorate/internal/test/testkit"
)

// tool is a command line with its first arguments.
type tool struct {
	t     *testing.T
	args  []string
	input string
}

func (l tool) reading(input string) tool {
	l.input = input
	return l
}

// run returns the output of a command, whose words are separated by spaces. After a failure, it ends with the error.
func (l tool) run(words string) string {
	cmd := procs.Command(testkit.Context(l.t), l.args[0], slices.Concat(l.args[1:], strings.Fields(words))...)
	cmd.Stdin = strings.NewReader(l.input)
	out, err := cmd.CombinedOutput()
	if err != nil {
		return fmt.Sprintf("%s%v", out, err)
	}
	return string(out)
}

// start runs a command until the test ends.
func (l tool) start(words string) *procs.Child {
	return procs.Start(l.t, l.args[0], slices.Concat(l.args[1:], strings.Fields(words))...)
}

// want runs a command whose output must match a pattern, and returns the last group of the match.
func (l tool) want(words, pattern string) string {
	l.t.Helper()
	out := l.run(words)
	groups := regexp.MustCompile(pattern).FindStringSubmatch(out)
	if groups == nil {
		l.t.Fatalf("%s: want %q, got %.1000s", words, pattern, out)
	}
	return groups[len(groups)-1]
}

// soon repeats a command until its output matches a pattern.
func (l tool) soon(words, pattern string) {
	l.t.Helper()
	await(l.t, pattern, func() string { return l.run(words) })
}

func await(t *testing.T, pattern string, output func() string) {
	t.Helper()
	for end := time.Now().Add(3 * time.Minute); ; time.Sleep(500 * time.Millisecond) {
		if out := output(); regexp.MustCompile(pattern).MatchString(out) {
			return
		} else if time.Now().After(end) {
			t.Fatalf("want %q, got %.1000s", pattern, out)
		}
	}
}

func writeFile(t *testing.T, dir, name, content string) string {
	path := filepath.Join(dir, name)
	must(t, os.WriteFile(path, []byte(content), 0o644))
	return path
}
