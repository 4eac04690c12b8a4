package mutation_test

import (
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/test/mutation"
)

var plant = flag.String("plant", "", "apply the bugs whose names match this expression and run the tests that must find them")

// root is the root of the module.
const root = "../../.."

func load(t *testing.T) []mutation.Bug {
	t.Helper()
	paths, err := filepath.Glob("bugs/*.txt")
	if err != nil || len(paths) == 0 {
		t.Fatalf("no bugs: %v", err)
	}
	var bugs []mutation.Bug
	for _, path := range paths {
		bug, err := mutation.Load(path)
		if err != nil {
			t.Error(err)
			continue
		}
		bugs = append(bugs, bug)
	}
	return bugs
}

func TestBugs_FitTheSource(t *testing.T) {
	tests := make(map[string][]string) // by package
	for _, bug := range load(t) {
		files, err := bug.Overlay(root)
		if err != nil {
			t.Errorf("%s: %v", bug.Name, err)
		}
		for file, content := range files {
			if source, err := os.ReadFile(filepath.Join(root, file)); err != nil || content == string(source) {
				t.Errorf("%s does not change %s (%v)", bug.Name, file, err)
			}
		}
		if tests[bug.Run[0]] == nil {
			tests[bug.Run[0]] = testsIn(t, bug.Run[0])
		}
		if !selectsTest(t, bug, tests[bug.Run[0]]) {
			t.Errorf("%s: no test in %s matches %v", bug.Name, bug.Run[0], bug.Run[1:])
		}
	}
}

// selectsTest reports whether the run of a bug selects one of the tests.
func selectsTest(t *testing.T, bug mutation.Bug, tests []string) bool {
	t.Helper()
	at := slices.Index(bug.Run, "-run") + 1
	if at == 0 || at == len(bug.Run) {
		return false
	}
	expression, _, _ := strings.Cut(bug.Run[at], "/")
	named, err := regexp.Compile(expression)
	if err != nil {
		t.Fatal(err)
	}
	return slices.ContainsFunc(tests, named.MatchString)
}

// testsIn returns the names of the tests in a folder.
func testsIn(t *testing.T, folder string) (names []string) {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(root, folder, "*_test.go"))
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, match := range testNames.FindAllSubmatch(source, -1) {
			names = append(names, string(match[1]))
		}
	}
	return names
}

// testNames matches the tests in a file.
var testNames = regexp.MustCompile(`\nfunc (Test\w+)\(t \*testing\.T\)`)

// TestBugs_AreFound runs the test of each bug, in a binary in which only that bug is active.
func TestBugs_AreFound(t *testing.T) {
	if *plant == "" {
		t.Skip("takes minutes: run it with -plant=.")
	}
	chosen, err := regexp.Compile(*plant)
	if err != nil {
		t.Fatal(err)
	}
	bugs := slices.DeleteFunc(load(t), func(bug mutation.Bug) bool { return !chosen.MatchString(bug.Name) })
	if len(bugs) == 0 {
		t.Fatalf("no bug matches %s", *plant)
	}
	flags, err := mutation.Plant(module, root, t.TempDir(), bugs)
	if err != nil {
		t.Fatal(err)
	}
	for i, bug := range bugs {
		t.Run(bug.Name, func(t *testing.T) {
			t.Parallel()
			find(t, bug, flags[i])
		})
	}
}

// In the output of the simulator, seedsUsed matches the number of seeds, and seedFailed each one that has failed.
var (
	seedsUsed  = regexp.MustCompile(`figures: (\d+) seeds`)
	seedFailed = regexp.MustCompile(`--- FAIL: TestSeeds/(seed=\d+)`)
)

// find runs the test of a bug once. A test that finds its bug only in some runs must be made deterministic.
func find(t *testing.T, bug mutation.Bug, buildFlags []string) {
	// The flags of the bug come last, and override these.
	args := slices.Concat([]string{"test", "-tags=long", "-vet=off", "-timeout=20m"}, buildFlags, bug.Run)
	command := exec.CommandContext(t.Context(), "go", args...)
	command.Dir = root
	output, err := command.CombinedOutput()
	run := "go test -tags=long " + strings.Join(bug.Run, " ")
	switch text := string(output); {
	case strings.Contains(text, "[build failed]") || strings.Contains(text, "[setup failed]"):
		t.Fatalf("the source does not build with the bug:\n%s", text)
	case err == nil:
		t.Fatalf("%s passed, and did not find the bug:\n%s", run, text)
	case !strings.Contains(text, bug.Expect):
		t.Fatalf("%s failed without printing %q:\n%s", run, bug.Expect, text)
	}
	if m := seedsUsed.FindSubmatch(output); m != nil {
		var failed []string
		for _, seed := range seedFailed.FindAllSubmatch(output, -1) {
			failed = append(failed, string(seed[1]))
		}
		t.Logf("found within %s seeds: %s", m[1], strings.Join(failed, " "))
	}
}
