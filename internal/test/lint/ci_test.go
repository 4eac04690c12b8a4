//go:build unix

package lint_test

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/quorate/quorate/internal/test/testkit"
)

// machine has the only programs that .ci/run finds, which exclude apt-get, and a small repository with a copy of .ci.
type machine struct{ bin, repository string }

// newMachine returns a machine with all programs for the quick steps. Go and the programs that tests use do nothing,
// and succeed.
func newMachine(t *testing.T) machine {
	t.Helper()
	m := machine{filepath.Join(t.TempDir(), "bin"), t.TempDir()} // the parent of bin can stand for GOROOT
	if err := os.Mkdir(m.bin, 0o700); err != nil {
		t.Fatal(err)
	}
	for _, name := range strings.Fields("bash sh env git awk cksum dirname mktemp mkdir ln rm sort uniq sed grep tee xargs") {
		if err := os.Symlink(testkit.Program(t, name), filepath.Join(m.bin, name)); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range strings.Fields("go redis-server redis-cli curl node nginx gcc shellcheck jq sqlite3 pg_ctlcluster") {
		m.install(t, name, "")
	}
	if err := os.CopyFS(filepath.Join(m.repository, ".ci"), os.DirFS(filepath.Join(root, ".ci"))); err != nil {
		t.Fatal(err)
	}
	// An absolute path would find the program of the real machine, which may lack it.
	path := filepath.Join(m.repository, ".ci", "steps")
	steps, err := os.ReadFile(path)
	if err == nil {
		err = os.WriteFile(path, []byte(strings.ReplaceAll(string(steps), "/usr/sbin/", "")), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	m.edit(t, "node/node.go", "go func() {}()")
	m.edit(t, "internal/test/mutation/bugs/first.txt", "run: ./node\n-- node/node.go --")
	m.edit(t, "internal/test/mutation/bugs/second.txt", "run: ./kv\n-- kv/kv.go --")
	m.git(t, "init", "--initial-branch=main")
	m.commit(t)
	return m
}

func (m machine) install(t *testing.T, name, script string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(m.bin, name), []byte("#!/bin/sh\n"+script+"\n"), 0o700); err != nil {
		t.Fatal(err)
	}
}

// edit appends a line to a file of the repository.
func (m machine) edit(t *testing.T, name, line string) {
	t.Helper()
	path := filepath.Join(m.repository, name)
	content, _ := os.ReadFile(path) // it may be new
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, append(content, line+"\n"...), 0o600)); err != nil {
		t.Fatal(err)
	}
}

// command returns a command in a process group of its own, which its children may signal.
func (m machine) command(program string, args ...string) *exec.Cmd {
	command := exec.Command(filepath.Join(m.bin, program), args...)
	command.Dir, command.Env = m.repository, []string{"PATH=" + m.bin, "TMPDIR=" + m.bin}
	command.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	return command
}

func (m machine) git(t *testing.T, args ...string) {
	t.Helper()
	if out, err := m.command("git", args...).CombinedOutput(); err != nil {
		t.Fatalf("git %s: %v: %s", args, err, out)
	}
}

func (m machine) commit(t *testing.T) {
	t.Helper()
	m.git(t, "add", "--all")
	m.git(t, "-c", "user.name=test", "-c", "user.email=test@example.com", "commit", "--allow-empty", "--message=edit")
}

// run runs .ci/run, and returns the lines that it prints.
func (m machine) run(t *testing.T, ci string, args ...string) (lines []string, passed bool) {
	t.Helper()
	command := m.command("bash", append([]string{".ci/run"}, args...)...)
	command.Env = append(command.Env, "CI="+ci)
	out, err := command.CombinedOutput()
	return strings.Split(strings.TrimSpace(string(out)), "\n"), err == nil
}

func TestCI_LastLine(t *testing.T) {
	const skipsATest = `[ "$1" != test ] || echo "chromium is not installed" >>"$CI_SKIPPED_FILE"`
	for _, c := range []struct {
		name, hidden, goScript, ci, steps string
		passes                            bool
		want                              string
	}{
		{"everything runs", "", "", "true", "vet long", true, "all checks passed"},
		{"no redis-server in CI", "redis-server", "", "true", "", false, "FAILED: step test could not run: redis-server is not installed"},
		{"no compiler in CI", "gcc", "", "1", "race-long", false, "FAILED: step race-long could not run: gcc is not installed"},
		{"no redis-server elsewhere", "redis-server", "", "", "vet long sim", true,
			"no check failed, but these were skipped: long (redis-server is not installed)"},
		{"no compiler elsewhere", "gcc", "", "false", "race-long", true,
			"no check failed, but these were skipped: race-long (gcc is not installed)"},
		{"a test is skipped in CI", "", skipsATest, "true", "vet long sim", false, "FAILED: step long could not run: chromium is not installed"},
		{"a test is skipped elsewhere", "", skipsATest, "", "long sim", true,
			"no check failed, but these were skipped: long (chromium is not installed), sim (chromium is not installed)"},
		{"a test fails", "", `[ "$1" != test ]`, "", "long vet", false, "FAILED: step long; run it again with: .ci/run long"},
		{"a command in the middle of a step fails", "", `[ "$1" != vet ]`, "", "redis", false, "FAILED: step redis; run it again with: .ci/run redis"},
		{"the race detector finds something", "", `[ "$1" != test ]`, "", "race-long", false, "FAILED: step race-long; run it again with: .ci/run race-long"},
		{"the race detector gets no package", "", "", "", "race", false, "FAILED: step race;"},
		{"a step is misspelled", "", "", "", "vet redsi", false, `there is no step "redsi"`},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := newMachine(t)
			m.install(t, "go", c.goScript)
			if c.hidden != "" {
				if err := os.Remove(filepath.Join(m.bin, c.hidden)); err != nil {
					t.Fatal(err)
				}
			}
			lines, passed := m.run(t, c.ci, strings.Fields(c.steps)...)
			if passed != c.passes || !strings.HasPrefix(lines[len(lines)-1], c.want) {
				t.Errorf("passed: %t, want %t and the last line %q:\n%s", passed, c.passes, c.want, strings.Join(lines, "\n"))
			}
		})
	}
}

func TestCI_SaysWhatItsTimesDependOn(t *testing.T) {
	for stale, want := range map[string]string{
		"false": "build cache: warm; it has 2 of 2 dependencies, and 0 of 1 packages of Quorate",
		"true":  "build cache: cold; it has 1 of 2 dependencies, and 0 of 1 packages of Quorate",
	} {
		m := newMachine(t)
		m.install(t, "go", `[ "$1" != list ] || printf '%s\n' 'false ' '`+stale+` false' 'true true'`)
		lines, _ := m.run(t, "", "vet", "tidy")
		report := regexp.MustCompile(`(?s)^processor: \S.*\n` + want + `\n.* s in total\n +vet +\d+ s\n +tidy +\d+ s\nall checks passed$`)
		if out := strings.Join(lines, "\n"); !report.MatchString(out) {
			t.Errorf("want the processor, %q and the time of each step:\n%s", want, out)
		}
	}
}

// The step test runs the command of the README, and then only the tests that this has not run whole.
func TestCI_Test_RunsEachTestOnce(t *testing.T) {
	const small = "=== RUN   TestWhole\n    a_test.go:1: a line of its log\n--- PASS: TestWhole (0s)\n--- SKIP: TestSkipped (0s)\n" +
		"--- PASS: TestPartly (0s)\n    --- SKIP: TestPartly/nginx (0s)\nPASS\nok  \t" + module + "/node\t1s\n" +
		"--- PASS: TestSkipped (0s)\nPASS\nok  \t" + module + "/kv\t1s\n"
	const failing = "=== RUN   TestSound\n    b_test.go:1: a line of its log\n--- PASS: TestSound (0s)\n" +
		"=== RUN   TestOther/part\n    b_test.go:2: the cause\n--- FAIL: TestOther (0s)\nFAIL\t" + module + "/cli\t1s\n"
	for _, c := range []struct {
		name, output, want string
		exit               int
	}{
		{"the tests pass", small, "ok  \t" + module + "/kv\t1s\ntested -tags=long " + module + "/node -run ^(TestSkipped|TestPartly|TestTagged)$\n   ", 0},
		{"a test fails", small + failing, "the cause\n--- FAIL: TestOther", 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := newMachine(t)
			for file, tests := range map[string]string{
				"node/a_test.go": "Whole Skipped Partly", "node/long_test.go": "Tagged", "kv/a_test.go": "Skipped", "internal/test/sim/a_test.go": "Seeds",
			} {
				for test := range strings.FieldsSeq(tests) {
					m.edit(t, file, "func Test"+test+"(t *testing.T) {}")
				}
			}
			m.install(t, "go", fmt.Sprintf(`case "$*" in
				"env GOROOT") echo '%[1]s/..' ;;
				"test ./... -v") printf %%s '%[3]s'; exit %[4]d ;;
				"list -tags=long -f"*) printf '%[2]s%%s\n' '' '/node a_test.go long_test.go' '/kv a_test.go' '/internal/test/sim a_test.go' ;;
				test*) shift 4; echo "tested $*" ;;
				esac`, m.bin, module, c.output, c.exit))
			lines, passed := m.run(t, "true", "test")
			out := strings.Join(lines, "\n")
			if passed != (c.exit == 0) || !strings.Contains(out, c.want) || strings.Contains(out, "a line of its log") {
				t.Errorf("passed: %t; want %q, and no log of a test that has passed:\n%s", passed, c.want, out)
			}
		})
	}
}

// Between them, the two steps run each package once.
func TestCI_LongAndClusters_DivideThePackages(t *testing.T) {
	m := newMachine(t)
	m.install(t, "go", `case "$*" in
		"list -tags=long ./...") printf '`+module+`%s\n' '' /internal/test/chaos /internal/test/sim /internal/test/sim/plan ;;
		test*) echo "tested $*" ;;
		esac`)
	for step, want := range map[string]string{
		"long":     " -p=4 " + module + " " + module + "/internal/test/sim/plan\n",
		"clusters": " -tags=long ./internal/test/chaos ./internal/test/sim\n",
	} {
		if lines, _ := m.run(t, "", step); !strings.Contains(strings.Join(lines, "\n"), want) {
			t.Errorf("the step %s does not test%s%s", step, want, strings.Join(lines, "\n"))
		}
	}
}

// A step that is in no list never runs.
func TestCI_StepsAreListed(t *testing.T) {
	steps, passed := newMachine(t).run(t, "", "--list")
	if !passed || !slices.Contains(steps, "test") {
		t.Fatalf("the steps are %q", steps)
	}
	page, err := os.ReadFile(filepath.Join(root, "CONTRIBUTING.md"))
	if err != nil {
		t.Fatal(err)
	}
	for _, step := range steps {
		if !strings.Contains(string(page), "\n| `"+step+"` |") {
			t.Errorf("CONTRIBUTING.md has no row for the step %s", step)
		}
	}
	script, err := os.ReadFile(filepath.Join(root, ".ci", "steps"))
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(script)) {
		rest, ok := strings.CutPrefix(line, "step_")
		if name, _, _ := strings.Cut(rest, "()"); ok && !slices.Contains(steps, name) {
			t.Errorf("the step %s is neither quick nor slow", name)
		}
	}
}

// Several steps run tests that mount a file system, and in CI a skipped test is a failure.
func TestCI_HostedStepsMayMount(t *testing.T) {
	workflow, err := os.ReadFile(filepath.Join(root, ".github", "workflows", "steps.yml"))
	if err != nil {
		t.Fatal(err)
	}
	if !regexp.MustCompile(`(?m)^ +options: [^$#\n]*--privileged`).Match(workflow) {
		t.Error("the container of steps.yml is not privileged for every step")
	}
}
