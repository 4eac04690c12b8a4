package main

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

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

// Each load runs on real processes of each system, and checks its own replies.
func TestCompare(t *testing.T) {
	testkit.Long(t)
	p := plan{turns: 1, duration: time.Second}
	p.Dir = t.TempDir()
	var err error
	if p.binary, err = cluster.Build(t.Context(), p.Dir); err != nil {
		t.Fatal(err)
	}
	all, err := compare(t.Context(), p, loads)
	if err != nil {
		t.Fatal(err)
	}
	if page := (&results{Loads: all}).markdown(); strings.Count(page, "\n| ") != 1+4+3+3+2 {
		t.Errorf("the report lacks a row:\n%s", page)
	}
}

func TestSeries_Cells(t *testing.T) {
	const us = time.Microsecond
	floor := series{Turns: []figures{{Calls: 100}, {Calls: 300}, {Calls: 200}}}
	s := series{Turns: []figures{{50, 10 * us, 70 * us, 0}, {100, 30 * us, 90 * us, 1000 * us}, {50, 20 * us, 80 * us, 0}}}
	if got, want := s.cells(floor), []string{"20.0", "80.0", "5.00", "3.00 (2.00 to 4.00)"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
