package main

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"os"
	"path/filepath"
	"runtime/pprof"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/bench/internal/cluster"
	"github.com/quorate/quorate/bench/internal/member"
	"github.com/quorate/quorate/bench/internal/shop"
	"github.com/quorate/quorate/internal/test/testkit"
)

func TestMain(m *testing.M) {
	if status, is := member.Main(); is {
		os.Exit(status)
	}
	os.Exit(m.Run())
}

// traces returns samples as `go tool pprof -traces` prints them.
func traces(samples ...string) string {
	return "File: commands\nType: cpu\n" + traceSeparator + strings.Join(samples, "\n"+traceSeparator) + "\n" + traceSeparator
}

var samples = []string{
	"quorate.run:  0x1 2\n  1200ms   runtime.memmove\n  example.com/statemachine.(*runner).executeAll (inline)\n  example.com/batch.(*Batcher).run",
	"    20ms   example.com/batch.(*Batcher).answerFlights",
	"    30ms   example.com/batch.deliver\n  example.com/batch.(*Batcher).run",
	"    40ms   example.com/raft.(*Raft).runSnapshots",
	"    10ms   example.com/raft.(*Raft).runFSM",
}

func TestSplitByStage(t *testing.T) {
	const ms = time.Millisecond
	got, err := splitByStage(traces(samples...))
	if want := (stageTimes{1300 * ms, [...]time.Duration{1200 * ms, 50 * ms, 10 * ms}}); err != nil || got != want {
		t.Errorf("got %v, %v; want %v", got, err, want)
	}
}

func TestSplitByStage_MissingStage(t *testing.T) {
	for stage, text := range map[string]string{"execute": traces(samples[1:]...), "log and merge": traces(samples[:4]...)} {
		if _, err := splitByStage(text); err == nil || !strings.Contains(err.Error(), stage) {
			t.Errorf("without %s: got the error %v", stage, err)
		}
	}
}

// A stage with two roots would still have samples after one of them was renamed.
func TestStages_RootsExist(t *testing.T) {
	path, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	program, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range stages {
		for _, root := range s.roots {
			if !bytes.Contains(program, []byte("/"+root+"\x00")) { // as in the runtime's table of functions
				t.Errorf("the stage %q names %s, which does not exist", s.name, root)
			}
		}
	}
}

// TestSplitByStage_RealProfile checks the format of pprof, with a profile that has no stage.
func TestSplitByStage_RealProfile(t *testing.T) {
	testkit.Long(t) // builds pprof
	var profile bytes.Buffer
	if err := pprof.StartCPUProfile(&profile); err != nil {
		t.Skip(err)
	}
	pprof.Do(t.Context(), pprof.Labels("a.b", "c d"), func(context.Context) {
		for range 300 {
			sha256.Sum256(make([]byte, 1<<20))
		}
	})
	pprof.StopCPUProfile()
	path := filepath.Join(t.TempDir(), "cpu.pprof")
	if err := os.WriteFile(path, profile.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
	text, err := readTraces(t.Context(), path)
	if err != nil {
		t.Fatal(err)
	}
	if times, err := splitByStage(text); times.all == 0 || err == nil || !strings.Contains(err.Error(), "no sample of the stage") {
		t.Errorf("got %v and the error %v from\n%s", times, err, text)
	}
}

func TestResults_Table(t *testing.T) {
	var r results
	for _, value := range []float64{3, 1, 2} {
		r.Measurements = append(r.Measurements,
			measurement{"serial", shop.TwoRows, []figure{{"µs", value}}},
			measurement{"dragonboat", shop.TwoRows, []figure{{"ratio", 9}}})
	}
	want := [][]string{{"command", "µs"}, {"transfer", "2.00 (1.00 to 3.00)"}}
	if got := r.table("serial"); !slices.EqualFunc(got, want, slices.Equal) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// The window may pass without an answer, so this test relies on the writes that create the rows and on those in flight.
func TestShop_StatesAreVerified(t *testing.T) {
	for _, system := range []string{member.QuorateShop, member.DragonboatShop} {
		for _, command := range shop.Commands() {
			t.Run(system+" "+string(command), func(t *testing.T) {
				if command != shop.IndexedRow {
					testkit.Long(t)
				}
				t.Parallel()
				c, err := cluster.Shop(t.Context(), t.TempDir(), system)
				if err != nil {
					t.Fatal(err)
				}
				leader, err := c.Leader(t.Context())
				if err == nil {
					_, err = leader.Load(t.Context(), member.Load{Command: command, Callers: 8, Keys: 20, Duration: 100 * time.Millisecond}, func() {})
				}
				if err := errors.Join(err, c.CompareStates(t.Context()), c.Close()); err != nil {
					t.Error(err)
				}
			})
		}
	}
}
