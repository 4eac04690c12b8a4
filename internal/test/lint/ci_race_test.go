//go:build unix

package lint_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// Only a crash of the detector itself is repeated, and each package must pass in the end.
func TestCI_RaceDetectorCrashes(t *testing.T) {
	const (
		assertion = "ThreadSanitizer: CHECK failed: tsan_rtl.cpp:346\nFAIL\ta\t1s\n"
		inTimer   = "SIGSEGV: segmentation violation\nruntime.(*timer).maybeRunChan(0x1)\nFAIL\tb\t1s\n"
		inBubble  = "SIGSEGV: segmentation violation\ngoroutine 7 [running, synctest bubble 1]:\ninternal/synctest.Run(0x1)\nFAIL\tc\t1s\n"
	)
	for name, c := range map[string]struct {
		failures []string // the output of each attempt that fails
		repeated []string
		passes   bool
	}{
		"each form":         {[]string{assertion + "ok  \td\t1s\n" + inTimer + inBubble, inTimer}, []string{"a b c", "b"}, true},
		"always":            {[]string{assertion, assertion, assertion}, []string{"a", "a"}, false},
		"a race before":     {[]string{"WARNING: DATA RACE\n" + assertion}, nil, false},
		"a failure later":   {[]string{assertion, "--- FAIL: TestA\nFAIL\ta\t1s"}, []string{"a"}, false},
		"another package":   {[]string{assertion + "FAIL\td [build failed]"}, nil, false},
		"another crash":     {[]string{"SIGSEGV: segmentation violation\nmain.f()\nFAIL\ta\t1s"}, nil, false},
		"no package at all": {[]string{"go: no space left on device"}, nil, false},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMachine(t)
			for i, output := range c.failures {
				m.edit(t, fmt.Sprint("attempt", i), output)
			}
			m.install(t, "go", `[ "$1" = test ] || exit 0
				echo "tested $*"
				for file in attempt?; do [ -e "$file" ] || exit 0; grep . "$file"; rm "$file"; exit 1; done`)
			lines, passed := m.run(t, "true", "race-long")
			var tested []string
			for _, line := range lines {
				if _, packages, ok := strings.Cut(line, " -race -tags=long "); ok {
					tested = append(tested, packages)
				}
			}
			if passed != c.passes || !slices.Equal(tested, append([]string{"./..."}, c.repeated...)) {
				t.Errorf("passed: %v, after\n%s", passed, strings.Join(lines, "\n"))
			}
		})
	}
}
