//go:build unix

package lint_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/test/testkit"
)

// mustStart runs .ci/run, and compares the steps that it starts and whether it passes.
func (m machine) mustStart(t *testing.T, args, want string, passes bool) {
	t.Helper()
	lines, passed := m.run(t, "", strings.Fields(args)...)
	if got := strings.Join(startedSteps(lines), " "); got != want || passed != passes {
		t.Fatalf("%s starts %q and passes: %t; want %q and %t:\n%s", args, got, passed, want, passes, strings.Join(lines, "\n"))
	}
}

func startedSteps(lines []string) (steps []string) {
	for _, line := range lines {
		if strings.HasPrefix(line, "== ") && !strings.HasSuffix(line, " in total") {
			steps = append(steps, strings.Fields(line)[1])
		}
	}
	return steps
}

// inSimulator returns a script for go that runs a command instead of the simulator.
func inSimulator(command string) string { return `case "$*" in *test/sim*) ` + command + `;; esac` }

func TestCI_All_Resumes(t *testing.T) {
	const all = "--all vet sim torture"
	for name, c := range map[string]struct {
		command, first, second string
		passes                 bool
	}{
		"after a failure":        {"exit 1", "vet sim torture", "sim", false},
		"after SIGTERM":          {"kill -TERM 0", "vet sim", "sim torture", false},
		"after kill -9":          {"kill -KILL 0", "vet sim", "sim torture", false},
		"after a skipped part":   {`echo missing >>"$CI_SKIPPED_FILE"`, "vet sim torture", "sim", true},
		"after an edit meantime": {"echo edit >>node/node.go", "vet sim torture", "vet sim", true},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMachine(t)
			m.install(t, "go", inSimulator(c.command))
			m.mustStart(t, all, c.first, c.passes)
			m.install(t, "go", "")
			m.mustStart(t, all, c.second, true)
			m.mustStart(t, all, "", true)
		})
	}
}

func TestCI_All_RepeatsWhatIsStale(t *testing.T) {
	const all, every = "--all long sim redis", "long sim redis"
	m := newMachine(t)
	m.mustStart(t, every, every, true)
	m.mustStart(t, all, "", true)
	for file, want := range map[string]string{
		"docs/tutorial.md": "long", "docs/reference/redis.md": "long redis", "cli/cli_test.go": "long", "internal/test/sim/a b_test.go": "long sim",
		"internal/new/new.go": every, "go.sum": every,
	} {
		m.edit(t, file, "edit")
		m.mustStart(t, all, want, true)
	}
	m.commit(t)
	m.mustStart(t, all, "", true)
	m.git(t, "rm", "go.sum")
	m.mustStart(t, all, every, true)
	m.install(t, "redis-server", "# another version")
	m.mustStart(t, all, "long redis", true)
	m.install(t, "go", `[ "$1" != version ] || echo another version`)
	m.mustStart(t, all, every, true)
	m.mustStart(t, "sim", "sim", true) // a named step always runs
}

func TestCI_Changed_PageOfTheManual(t *testing.T) {
	m := newMachine(t)
	m.edit(t, "docs/tutorial.md", "edit")
	m.mustStart(t, "--dry-run --changed", "manual", true)
	m.commit(t)
	m.mustStart(t, "--dry-run --changed", "manual", true)
	m.mustStart(t, "--changed HEAD", "", true)
	m.mustStart(t, "--changed nonsense", "", false)
}

func TestCI_Changed_SelectsSteps(t *testing.T) {
	for _, c := range []struct{ file, line, selected, others string }{
		{"node/node.go", "", "vet long sim torture planted", "redis manual wine"},
		{"node/other.go", "", "sim", "planted"},
		{"internal/new/new.go", "", "long clusters race bugs", "sim manual"},
		{"internal/test/chaos/upgrade_test.go", "", "clusters releases", "sim"},
		{"node/node_test.go", "", "planted", "redis"},
		{"internal/test/mutation/bugs/second.txt", "", "planted", "sim"},
		{"cli/lock_windows.go", "", "portable wine e2e", "sim planted"},
		{"table.go", "", "narrow", "sim"},
		{".github/workflows/test.yml", "", "scripts", "long sim"},
		{".ci/steps", "step_sim() { true; }", "scripts sim", "torture"},
		{".ci/steps", "has_python_tools() { true; }", "languages queues", "sim"},
	} {
		m := newMachine(t)
		m.git(t, "switch", "--create", "work")
		m.edit(t, c.file, c.line)
		m.commit(t)
		m.commit(t) // the change is not in the last commit
		lines, _ := m.run(t, "", "--changed", "--dry-run")
		for step := range strings.FieldsSeq(c.selected + " " + c.others) {
			if want := slices.Contains(strings.Fields(c.selected), step); slices.Contains(startedSteps(lines), step) != want {
				t.Errorf("%s must select %s: %t\n%s", c.file, step, want, strings.Join(lines, "\n"))
			}
		}
	}
}

// A run of some bugs is no result for all of them.
func TestCI_Changed_PlantsOnlyTheBugsConcerned(t *testing.T) {
	m := newMachine(t)
	m.install(t, "go", `[ "$1" != test ] || echo "$@"`)
	m.edit(t, "internal/test/mutation/bugs/first.txt", "")
	lines, _ := m.run(t, "", "--changed")
	if out := strings.Join(lines, "\n"); !strings.Contains(out, "-plant=^(first)$ ") {
		t.Fatalf("the bug was not planted alone:\n%s", out)
	}
	m.mustStart(t, "--all planted", "planted", true)
}

// A step whose subject has moved would silently never be selected again.
func TestCI_SubjectsExist(t *testing.T) {
	if _, err := os.Stat(filepath.Join(root, ".git")); err != nil {
		testkit.SkipMissing(t, "this is no git checkout")
	}
	command := exec.Command(testkit.Program(t, "bash"), "-ec", `source .ci/steps; source .ci/inputs; set -f
		for step in "${quick_steps[@]}" "${slow_steps[@]}"; do
			paths=$(subject_of "$step" && inputs_of "$step")
			for path in $paths; do
				[[ $path == ':!'* ]] || git ls-files --cached --others --exclude-standard --error-unmatch -- "$path" >/dev/null
			done
		done`)
	command.Dir = root
	if out, err := command.CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, out)
	}
}
