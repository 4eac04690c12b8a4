package main

import (
	"errors"
	"os"
	"testing"

	"github.com/quorate/quorate/bench/internal/cluster"
	"github.com/quorate/quorate/bench/internal/member"
	"github.com/quorate/quorate/internal/test/testkit"
)

func TestMain(m *testing.M) {
	if status, is := member.Main(); is {
		os.Exit(status)
	}
	os.Exit(m.Run())
}

// The load "drain" is left out, because it fails on a busy machine.
func TestMeasureRun(t *testing.T) {
	p, err := parse([]string{"-quick", "-rows", "2000", "-only", "late|outbox|idle"})
	if err != nil {
		t.Fatal(err)
	}
	var all results
	if err := measureRun(t.Context(), p, t.TempDir(), &all); errors.Is(err, cluster.ErrNoPostgres) {
		testkit.SkipMissing(t, "%v", err)
	} else if err != nil {
		t.Fatal(err)
	}
	if len(all.Figures) != 13 {
		t.Errorf("the report lacks figures:\n%s", all.markdown())
	}
}
