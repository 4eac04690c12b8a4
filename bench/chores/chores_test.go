package main

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/bench/internal/cluster"
	"github.com/quorate/quorate/bench/internal/member"
	"github.com/quorate/quorate/bench/internal/orders"
	"github.com/quorate/quorate/internal/test/testkit"
)

func TestMain(m *testing.M) {
	for _, main := range []func() (int, bool){member.Main, rowsMain} {
		if status, is := main(); is {
			os.Exit(status)
		}
	}
	os.Exit(m.Run())
}

// measureTiny makes one run with a tiny table.
func measureTiny(t *testing.T, args ...string) results {
	t.Helper()
	p, err := parse(append([]string{"-rows", "1000", "-window", "50ms", "-quiet", "50ms"}, args...))
	if err != nil {
		t.Fatal(err)
	}
	p.folder = t.TempDir()
	var all results
	if err := measureRun(t.Context(), p, 1, p.sizes[0], &all); errors.Is(err, cluster.ErrNoPostgres) {
		testkit.SkipMissing(t, "%v", err)
	} else if err != nil {
		t.Fatal(err)
	}
	return all
}

// Every chore runs on both systems, which must report the loaded rows after each.
func TestMeasureRun(t *testing.T) {
	all := measureTiny(t, "-random-keys", "-wide")
	page := all.markdown()
	for _, name := range names() {
		if !strings.Contains(page, "\n| "+name+" | 1,000 | ") {
			t.Errorf("the report lacks %q:\n%s", name, page)
		}
	}
	for _, c := range all.Chores {
		if min(c.Quorate, c.Postgres) <= 0 || c.SettledCPU < c.CPU {
			t.Errorf("got %+v", c)
		}
	}
}

// Only chosen chores are reported and profiled, and a fill after the deletion gets its rows back.
func TestMeasureRun_OfSomeChoresWithoutPostgres(t *testing.T) {
	out := t.TempDir()
	all := measureTiny(t, "-postgres=false", "-only", "trigger|backfill", "-profile", "-out", out)
	if len(all.Chores) != 2 || len(all.Restarts) != 0 || len(all.Fills) != len(writerCounts) {
		t.Errorf("got %+v", all)
	}
	profiles, _ := filepath.Glob(filepath.Join(out, "profiles", "*.pprof")) // the pattern is valid
	if want := 2 * 2 * cluster.Size; len(profiles) != want {
		t.Errorf("got the profiles %q, want %d: for two chores, two phases and each node", profiles, want)
	}
	for _, name := range profiles {
		if info, err := os.Stat(name); err != nil || info.Size() == 0 {
			t.Errorf("%s is empty: %v", name, err)
		}
	}
}

func TestCheck_RefusesWorkThatWasNotDone(t *testing.T) {
	var loaded orders.Summary
	loaded.Add(orders.Load{Rows: []orders.Order{orders.OrderOf(0), orders.OrderOf(1)}})
	untouched := func(context.Context, orders.Release) (orders.Summary, error) {
		return loaded.After(orders.Release{}), nil
	}
	for _, c := range chores {
		m := measurement{loaded: loaded, ours: &deployment{release: orders.Release{}.Next(c.work)}}
		if err := m.check(t.Context(), "a system", untouched); (err == nil) != (c == restore) {
			t.Errorf("%s: got the error %v", c.name, err)
		}
	}
}

func TestMarkdown_HasMediansAndGrowth(t *testing.T) {
	const s = time.Second
	all := results{Postgres: "18", Restarts: []restartRun{{Rows: 1_000_000, Same: s, Another: 7 * s}}}
	for _, slow := range []time.Duration{1, 9, 2} {
		all.Chores = append(all.Chores,
			choreRun{Name: "work", Rows: 100, Quorate: slow * s, Postgres: s, CPU: slow * s, SettledCPU: 2 * slow * s},
			choreRun{Name: "work", Rows: 1000, Quorate: 10 * slow * s, Postgres: s, CPU: 11 * slow * s, SettledCPU: 26 * slow * s})
	}
	page := all.markdown()
	for _, want := range []string{
		"| work | 100 | 2.00 (1.00 to 9.00) | 1.00 | 0.500 (0.111 to 1.00) | 2.00 | 4.00 | – |",
		"| work | 10.0 | 11.0 | 13.0 |",
		"| 7.00 (7.00 to 7.00) | 3.00 (3.00 to 3.00) |",
	} {
		if !strings.Contains(page, want) {
			t.Errorf("the report lacks %q:\n%s", want, page)
		}
	}
}
