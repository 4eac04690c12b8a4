//go:build unix

package lint_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
)

// The detector is tested first, with the same protection as the packages, and no failure gets a second attempt.
func TestCI_RaceDetector(t *testing.T) {
	const overlay = `-overlay=\S+`
	for name, c := range map[string]struct {
		goroot, flag string
		failing      string // the pattern of the run that fails
		runs         int
	}{
		"an installed toolchain": {"go", overlay, "none", 2},
		"a downloaded toolchain": {"modules/go", "-cpu=1", "none", 2},
		"the detector fails":     {"go", overlay, "*detector", 1},
		"a package fails":        {"go", overlay, "*...", 2},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMachine(t)
			m.edit(t, c.goroot+"/src/runtime/time.go", "package runtime")
			m.install(t, "go", fmt.Sprintf(`[ "$1" != test ] || echo "tested $*"
				case "$*" in
				"env GOROOT") echo %s ;;
				"env GOMODCACHE") echo modules ;;
				%s) exit 1 ;;
				esac`, c.goroot, c.failing))
			lines, passed := m.run(t, "true", "race-long")
			out := strings.Join(lines, "\n")
			runs := regexp.MustCompile(`tested .* -race `+c.flag+` `).FindAllString(out, -1)
			if passed != (c.failing == "none") || len(runs) != c.runs {
				t.Errorf("passed: %t, want %d runs with %s:\n%s", passed, c.runs, c.flag, out)
			}
		})
	}
}
