package usage

import (
	"os"
	"testing"
	"time"
)

func TestParseRelative(t *testing.T) {
	got, ok := parseRelative([]byte("4711 (a (b) c d) S 12 4711 4711 0 -1 4194560 10 0 0 0 250 50 7 8 20 0 12 0 100 1000 10\n"))
	if want := (relative{pid: 4711, parent: 12, cpu: 3150 * time.Millisecond}); !ok || got != want {
		t.Errorf("got %+v, %v, want %+v", got, ok, want)
	}
	if got, ok := parseRelative([]byte("4711 (a) S 1")); ok {
		t.Errorf("a short line: got %+v", got)
	}
}

func TestFamilyCPU(t *testing.T) {
	parent, ok := Of(os.Getppid())
	if !ok {
		t.Skip("needs /proc")
	}
	// The parent's children that have exited must not be enough to pass, so this process outworks an earlier reading.
	before, _ := FamilyCPU(os.Getppid())
	began, _ := Of(os.Getpid())
	const work = 200 * time.Millisecond
	for now := began; now.Since(began).CPU < work; {
		now, _ = Of(os.Getpid())
	}
	after, ok := FamilyCPU(os.Getppid())
	if !ok || after-before < work || before < parent.CPU {
		t.Errorf("the parent has used %v; with its children %v, and %v after a child has worked for %v", parent.CPU, before, after, work)
	}
	if cpu, ok := FamilyCPU(os.Getpid(), -1); ok {
		t.Errorf("process -1: got %v", cpu)
	}
}
