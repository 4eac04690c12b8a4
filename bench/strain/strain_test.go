package main

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/bench/internal/cluster"
	"github.com/quorate/quorate/bench/internal/member"
	"github.com/quorate/quorate/bench/internal/program"
	"github.com/quorate/quorate/internal/test/testkit"
)

func TestMain(m *testing.M) {
	serveJobQueue()
	if status, is := member.Main(); is {
		os.Exit(status)
	}
	os.Exit(m.Run())
}

func TestRatios(t *testing.T) {
	got := ratios([]float64{10, 30, 5, 1}, []float64{20, 10, 0})
	if !slices.Equal(got, []float64{0.5, 3}) {
		t.Errorf("got %v, want no ratio for a round without the second value", got)
	}
}

func TestFigure_Row(t *testing.T) {
	for _, c := range []struct {
		figure figure
		want   string
	}{
		{figure{"a", []float64{0.6, 0.8, 0.7}, "×"}, "a | 0.700 × | 0.600 to 0.800"},
		{figure{"b", []float64{0, 0, 1}, ""}, "b | 0 | 0 to 1.00"},
		{figure{"c", []float64{1234.4}, "/s"}, "c | 1,234 /s | –"},
	} {
		if got := strings.Join(c.figure.row(), " | "); got != c.want {
			t.Errorf("got  %s\nwant %s", got, c.want)
		}
	}
}

func TestScenario_Run_Error(t *testing.T) {
	s := scenario{name: "a/b", how: "Somehow.", run: func(_ context.Context, l *runner) error {
		l.out.show("seen", "", 1)
		return errors.New("no\nmore")
	}}
	o := s.execute(t.Context(), config{}, t.TempDir())
	page := (&results{Outcomes: []outcome{o}}).markdown()
	for _, want := range []string{"## a/b", "Somehow.", "**Failed:** no more", "| seen | 1.00 |"} {
		if !strings.Contains(page, want) {
			t.Errorf("the report does not contain %q:\n%s", want, page)
		}
	}
}

func TestLinesAfter(t *testing.T) {
	log := "time=2026-01-01T10:00:00.000Z level=INFO msg=old\n" +
		"panic: not a line of the log\n" +
		"time=2026-01-01T10:00:01.000Z level=INFO msg=new\n"
	got := linesAfter(log, time.Date(2026, 1, 1, 10, 0, 0, 500_000_000, time.UTC))
	if len(got) != 1 || !strings.Contains(got[0], "msg=new") {
		t.Errorf("got %q", got)
	}
}

func TestDiskBytes(t *testing.T) {
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "in"), 0o700); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"a", "in/b"} {
		if err := os.WriteFile(filepath.Join(dir, name), make([]byte, 1000), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if sum, err := diskBytes(dir); err != nil || sum != 2000 {
		t.Errorf("got %d, %v", sum, err)
	}
}

func TestNoise_DifferentValues(t *testing.T) {
	n := newNoise()
	seen := make(map[string]bool)
	for i := range 1000 {
		v := n.value(i)
		if len(v) != restartValue || seen[string(v)] {
			t.Fatalf("value %d has %d bytes or is a duplicate", i, len(v))
		}
		seen[string(v)] = true
	}
}

func TestRun_SmallScenarios(t *testing.T) {
	testkit.Long(t)
	binary, err := cluster.Build(t.Context(), t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	w := config{
		Options: program.Options{Out: t.TempDir(), Dir: t.TempDir(), Only: regexp.MustCompile("^(restart|versions)$")},
		binary:  binary,
		before:  binary,
		size: size{
			rounds: 1, warmup: 50 * time.Millisecond, duration: 200 * time.Millisecond,
			keysLoad: 100, keysRestart: 1000,
		},
	}
	if err := run(t.Context(), w); err != nil {
		t.Fatal(err)
	}
	page, err := os.ReadFile(filepath.Join(w.Out, "strain.md"))
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"| start after SIGTERM |", "| first write after killing all nodes |", "| HTTP, 256 writers: rate, now : before |",
		"| HTTP, 256 writers: peak memory, now : before |",
	} {
		if !strings.Contains(string(page), want) {
			t.Errorf("the report does not contain %q:\n%s", want, page)
		}
	}
	if left, err := os.ReadDir(w.Dir); err != nil || len(left) > 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
}

// TestRun_GoClients compares no value, and expects no ratio: on a busy machine a turn may pass without an answer.
func TestRun_GoClients(t *testing.T) {
	testkit.Long(t)
	w := config{
		Options: program.Options{Out: t.TempDir(), Dir: t.TempDir(), Only: regexp.MustCompile("^(push|sessions|hand-overs|client addresses)$")},
		size:    size{rounds: 1, duration: 400 * time.Millisecond, keysLoad: 100, pushes: 3, sessions: 20, ttl: 3 * time.Second},
	}
	if err := run(t.Context(), w); err != nil {
		t.Fatal(err)
	}
	page, err := os.ReadFile(filepath.Join(w.Out, "strain.md"))
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"| worker on a follower: log entries |",
		"| sessions that expired |", "| clients on all nodes: etcd |",
		"| round trip 2ms, 256 callers: all three |",
	} {
		if !strings.Contains(string(page), want) {
			t.Errorf("the report does not contain %q:\n%s", want, page)
		}
	}
}

// TestRun_Verification compares no value: it only shows that the scenario runs.
func TestRun_Verification(t *testing.T) {
	testkit.Long(t)
	w := config{
		Options: program.Options{Out: t.TempDir(), Dir: t.TempDir(), Only: regexp.MustCompile("^verification$")},
		size:    size{rounds: 1, duration: 400 * time.Millisecond, keysLoad: 100, verifiedMegabytes: []int{10}},
	}
	if err := run(t.Context(), w); err != nil {
		t.Fatal(err)
	}
	page, err := os.ReadFile(filepath.Join(w.Out, "strain.md"))
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"| 10 MB, idle: CPU of verification for each node |", "| 10 MB, writes, with verification: peak memory |"} {
		if !strings.Contains(string(page), want) {
			t.Errorf("the report does not contain %q:\n%s", want, page)
		}
	}
}

// TestRun_FootprintAndWakeUps compares no value: it only shows that the scenarios run.
func TestRun_FootprintAndWakeUps(t *testing.T) {
	testkit.Long(t)
	if _, err := exec.LookPath("redis-benchmark"); err != nil || runtime.GOOS != "linux" {
		t.Skip("the scenarios need Linux and redis-benchmark")
	}
	w := config{
		Options: program.Options{Out: t.TempDir(), Dir: t.TempDir(), Only: regexp.MustCompile("^(footprint|large state|blocked|quiet watch)$")},
		size:    size{rounds: 1, duration: 400 * time.Millisecond, blocked: 10, keysLarge: 20_000},
	}
	if err := run(t.Context(), w); err != nil {
		t.Fatal(err)
	}
	page, err := os.ReadFile(filepath.Join(w.Out, "strain.md"))
	if err != nil {
		t.Fatal(err)
	}
	for row, want := range map[string]int{"| idle, private memory: ": 4, ": cold : hot |": 2, "beside the others : alone |": 4} {
		if strings.Count(string(page), row) != want {
			t.Errorf("the report does not contain %q %d times:\n%s", row, want, page)
		}
	}
}

func TestExclusion(t *testing.T) {
	var correct, overlapping, stale exclusion
	correct.enter(1)
	correct.leave()
	correct.enter(2)
	if err := correct.err(); err != nil {
		t.Errorf("one holder after the other: %v", err)
	}
	overlapping.enter(1)
	overlapping.enter(2)
	if overlapping.err() == nil {
		t.Error("two holders at a time were accepted")
	}
	stale.enter(2)
	stale.leave()
	stale.enter(2)
	if stale.err() == nil {
		t.Error("a repeated token was accepted")
	}
}
