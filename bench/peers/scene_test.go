package main

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/bench/internal/cluster"
	"github.com/quorate/quorate/internal/test/testkit"
)

func TestMarkdown_Scenes(t *testing.T) {
	r := &results{Syncs: []time.Duration{time.Millisecond}}
	for _, work := range []string{"round trip 40 ms: write 1", "round trip 10 ms: read 64 independent", "queue: 1,000 rows"} {
		r.Figures = append(r.Figures,
			figure{Round: 1, Work: work, System: quorate, Rate: 20, P50: 50 * time.Millisecond, P99: 60 * time.Millisecond},
			figure{Round: 1, Work: work, System: etcd, Rate: 10, P50: 100 * time.Millisecond, P99: 120 * time.Millisecond})
	}
	page := markdown(r)
	const cells = " | **20** (20 to 20) 50.0 / 60.0 | **10** (10 to 10) 100 / 120 | "
	for _, want := range []string{
		"| round trip 40 ms: write 1" + cells + "1.25 | 2.50 | 2.00 × (2.00 to 2.00) | 0.500 × (0.500 to 0.500) |",
		"| round trip 10 ms: read 64 independent" + cells + "5.00 | 10.0 | – | 0.500 × (0.500 to 0.500) |",
		"| queue: 1,000 rows" + cells + "– | – | 2.00 × (2.00 to 2.00) | 0.500 × (0.500 to 0.500) |",
	} {
		if !strings.Contains(page, want) {
			t.Errorf("the report does not contain %q:\n%s", want, page)
		}
	}
	if strings.Contains(page, "## Resource usage") {
		t.Errorf("the report has an empty table:\n%s", page)
	}
	err := write(r, t.TempDir())
	if err != nil {
		t.Errorf("a report without a chart: %v", err)
	}
}

// TestMeasureGroup_Scenes runs each kind of scene with real processes, on one cluster with both
// delays. The delays must reach both systems; a busy machine can only make a call slower.
func TestMeasureGroup_Scenes(t *testing.T) {
	testkit.Long(t)
	const trip = 10 * time.Millisecond
	under := cluster.Conditions{RoundTrip: trip, Sync: 2 * trip}
	commit := trip + under.Sync
	least := map[string]time.Duration{
		"round trip 10 ms: read 64 independent on a follower":  trip,
		"round trip 10 ms: write 64 independent on a follower": trip + commit,
		"slow sync: write 1": commit,
		"mixed sizes: write 64 independent beside large ones": commit,
		"queue: 1,000 rows": 2*commit + trip,
	}
	var group []workload
	for _, w := range scenes() {
		if least[w.name] > 0 {
			w.under = under
			group = append(group, w)
		}
	}
	if len(group) != len(least) {
		t.Fatalf("found %d scenes, want %d", len(group), len(least))
	}
	p := plan{pace: pace{warmup: 100 * time.Millisecond, duration: 400 * time.Millisecond}}
	p.Dir = t.TempDir()
	all, without := systems(t.Context(), p.Dir)
	t.Log(without)
	for _, s := range systemsFor(all, group) {
		for _, f := range measureGroup(t.Context(), p, s, group) {
			t.Log(line(f))
			if strings.Contains(f.Error, errors.ErrUnsupported.Error()) {
				testkit.SkipMissing(t, "%s", f.Error)
			}
			// On a busy machine, the window may pass without an answer or with an election.
			silent := f.Error != "" && strings.TrimSpace(strings.ReplaceAll(f.Error, "no call was answered", "")) == ""
			if silent || f.Note != "" || f.Error != "" && f.Others > 1 {
				continue
			}
			if f.Error != "" || f.P50 < least[f.Work] {
				t.Errorf("want a p50 of at least %v: %+v", least[f.Work], f)
			}
		}
	}
}
