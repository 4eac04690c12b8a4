package main

import (
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/bench/internal/program"
	"github.com/quorate/quorate/internal/test/testkit"
)

// TestRun_Observers compares no value: it only shows that the scenarios run.
func TestRun_Observers(t *testing.T) {
	testkit.Long(t)
	if runtime.GOOS != "linux" {
		t.Skip("the scenarios need Linux")
	}
	w := config{
		Options: program.Options{Out: t.TempDir(), Dir: t.TempDir(), Only: regexp.MustCompile("^observers")},
		size:    size{rounds: 1, duration: 400 * time.Millisecond},
	}
	if err := run(t.Context(), w); err != nil {
		t.Fatal(err)
	}
	page, err := os.ReadFile(filepath.Join(w.Out, "strain.md"))
	if err != nil {
		t.Fatal(err)
	}
	for row, want := range map[string]int{": 64 callers, CPU for each write |": 4, " : near |": 2} {
		if strings.Count(string(page), row) != want {
			t.Errorf("the report does not contain %q %d times:\n%s", row, want, page)
		}
	}
}
