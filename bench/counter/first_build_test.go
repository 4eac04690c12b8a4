package counter_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/test/testkit"
)

// BenchmarkFirstBuild builds the service on this checkout and on the previous release, each with an empty build cache and the
// options of its own tutorial. The builds run at the same time, so that a change in the machine's speed affects both.
//
//	go -C bench test ./counter -run=- -bench=FirstBuild -benchtime=1x -timeout=1h -v
func BenchmarkFirstBuild(b *testing.B) {
	strip := testkit.Program(b, "strip")
	release, source := testkit.PreviousRelease(b), b.TempDir()
	if err := testkit.ExtractRelease(release.Commit, source); err != nil {
		b.Fatal(err)
	}
	current, previous := newFirstBuild(b, "../.."), newFirstBuild(b, source)
	// ExtractRelease has changed the requirements of that module.
	if _, err := previous.run("go", "list", "-mod=mod", "-deps", "."); err != nil {
		b.Fatal(err)
	}
	for b.Loop() {
		var builds sync.WaitGroup
		for _, build := range []*firstBuild{current, previous} {
			scratch := b.TempDir()
			builds.Go(func() {
				if err := build.measure(scratch, strip); err != nil {
					b.Error(err)
				}
			})
		}
		builds.Wait()
	}
	b.Logf("this checkout: %v", current)
	b.Logf("%s: %v", release.Name, previous)
	b.ReportMetric(current.cpu.Seconds()/previous.cpu.Seconds(), "CPU-ratio")
	b.ReportMetric(float64(current.bytes)/float64(previous.bytes), "size-ratio")
}

// firstBuild is the build of the service in one checkout.
type firstBuild struct {
	dir     string
	options []string

	// The results of measure.
	cpu      time.Duration
	cpuByUse map[string]time.Duration
	bytes    int64
}

var tutorialBuild = regexp.MustCompile(`(?m)^go mod tidy && go build (.*)\.$`)

func newFirstBuild(b *testing.B, checkout string) *firstBuild {
	tutorial, err := os.ReadFile(filepath.Join(checkout, "docs", "tutorial.md"))
	if err != nil {
		b.Fatal(err)
	}
	command := tutorialBuild.FindStringSubmatch(string(tutorial))
	if command == nil {
		b.Fatalf("the tutorial in %s has no line that matches %s", checkout, tutorialBuild)
	}
	return &firstBuild{dir: filepath.Join(checkout, "bench", "counter", "quorate"), options: strings.Fields(command[1])}
}

// measure builds the program in an empty directory, which also gets the build cache.
func (f *firstBuild) measure(scratch, strip string) (err error) {
	program, actions := filepath.Join(scratch, "counter"), filepath.Join(scratch, "actions.json")
	build := []string{"GOCACHE=" + filepath.Join(scratch, "cache"), "go", "build", "-p=1", "-debug-actiongraph=" + actions, "-o=" + program}
	if f.cpu, err = f.run("env", slices.Concat(build, f.options, []string{"."})...); err != nil {
		return err
	}
	if _, err := f.run(strip, program); err != nil {
		return err
	}
	file, err := os.Stat(program)
	if err != nil {
		return err
	}
	f.bytes = file.Size()
	f.cpuByUse, err = readActions(actions)
	return err
}

// run runs a command with Go's defaults, and returns the CPU time of all its processes.
func (f *firstBuild) run(name string, args ...string) (time.Duration, error) {
	command := exec.Command(name, args...)
	command.Dir = f.dir
	// An extracted release is no repository, so neither build asks git. An empty CGO_ENABLED stands for the default.
	command.Env = append(os.Environ(), "GOFLAGS=-buildvcs=false", "CGO_ENABLED=")
	if printed, err := command.CombinedOutput(); err != nil {
		return 0, fmt.Errorf("%s: %w: %s", command, err, printed)
	}
	return command.ProcessState.UserTime() + command.ProcessState.SystemTime(), nil
}

func (f *firstBuild) String() string {
	var text strings.Builder
	fmt.Fprintf(&text, "options %q, %d bytes, %.0f s of CPU time", f.options, f.bytes, f.cpu.Seconds())
	for _, use := range slices.Sorted(maps.Keys(f.cpuByUse)) {
		fmt.Fprintf(&text, "; %s %.0f s", use, f.cpuByUse[use].Seconds())
	}
	return text.String()
}

// readActions sums up the CPU time in a file of go build -debug-actiongraph.
func readActions(name string) (map[string]time.Duration, error) {
	content, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	var actions []struct {
		Mode, Package   string
		CmdUser, CmdSys time.Duration
	}
	if err := json.Unmarshal(content, &actions); err != nil {
		return nil, err
	}
	sums := make(map[string]time.Duration)
	for _, action := range actions {
		sums[useOf(action.Mode, action.Package)] += action.CmdUser + action.CmdSys
	}
	return sums, nil
}

// useOf returns the share of the build that an action belongs to.
func useOf(mode, pkg string) string {
	host, _, _ := strings.Cut(pkg, "/")
	switch {
	case mode == "link":
		return "linker"
	case !strings.Contains(host, "."):
		return "standard library"
	case strings.HasPrefix(pkg, "github.com/quorate/"):
		return "Quorate"
	case strings.HasPrefix(pkg, "github.com/cockroachdb/pebble"):
		return "Pebble"
	case strings.Contains(pkg, "/protobuf/"):
		return "protobuf"
	}
	return "all others"
}
