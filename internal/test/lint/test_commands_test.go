package lint_test

import (
	"fmt"
	"go/ast"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	// testCommand finds a command in a comment. It ends with its line, or with its backquotes.
	testCommand = regexp.MustCompile("go test [^`\n]*")
	runFlag     = regexp.MustCompile(` -run[ =]['"]?([^'" ]+)`)
	testName    = regexp.MustCompile(`^(Test|Example|Fuzz)`)
	innerGroup  = regexp.MustCompile(`^(.*)\(([^()]*)\)(.*)$`)
)

// checkTestCommands finds commands in package comments that would pass without running the tests that they name.
func checkTestCommands(files []file) (broken []string) {
	for _, f := range files {
		for _, command := range testCommand.FindAllString(f.syntax.Doc.Text(), -1) {
			for _, problem := range problemsOfCommand(files, command) {
				broken = append(broken, fmt.Sprintf("%s: %s: %s", f.path, command, problem))
			}
		}
	}
	return broken
}

func problemsOfCommand(files []file, command string) (problems []string) {
	var tests []string
	for _, word := range strings.Fields(command) {
		if word != "." && !strings.HasPrefix(word, "./") {
			continue
		}
		found := testsOf(files, word)
		if len(found) == 0 {
			problems = append(problems, word+" has no tests")
		}
		tests = append(tests, found...)
	}
	run := runFlag.FindStringSubmatch(command)
	if run == nil || len(tests) == 0 { // a command without a package is for the user's own tests
		return problems
	}
	for _, alternative := range alternativesOf(run[1]) {
		topLevel, _, _ := strings.Cut(alternative, "/") // the names of subtests are not in the syntax
		pattern, err := regexp.Compile(topLevel)
		if err != nil {
			problems = append(problems, err.Error())
		} else if !slices.ContainsFunc(tests, pattern.MatchString) {
			problems = append(problems, topLevel+" matches no test")
		}
	}
	return problems
}

// alternativesOf expands a pattern such as Test(A|B)_|TestC to TestA_, TestB_ and TestC.
func alternativesOf(pattern string) (all []string) {
	parts := innerGroup.FindStringSubmatch(pattern)
	if parts == nil {
		return strings.Split(pattern, "|")
	}
	for _, choice := range strings.Split(parts[2], "|") {
		all = append(all, alternativesOf(parts[1]+choice+parts[3])...)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// testsOf returns the names of the tests, examples and fuzz targets in the packages that an argument of go test selects,
// with any build tags.
func testsOf(files []file, packages string) (names []string) {
	packages, recursive := strings.CutSuffix(packages, "/...")
	folder := path.Clean(packages)
	for _, f := range files {
		below := recursive && (folder == "." || within(f.folder, folder))
		if !f.test || (f.folder != folder && !below) {
			continue
		}
		for _, decl := range f.syntax.Decls {
			if d, ok := decl.(*ast.FuncDecl); ok && d.Recv == nil && testName.MatchString(d.Name.Name) && d.Name.Name != "TestMain" {
				names = append(names, d.Name.Name)
			}
		}
	}
	return names
}

func TestTestCommands_FindWhatIsPlanted(t *testing.T) {
	for command, want := range map[string]string{
		"go test ./node": "",
		"go test -tags=long ./node -run 'Test(Read|Join)_'": "",
		"go test ./... -run Read_Stale/subtest":             "",
		"`go test ./node -run TestRead` tests it":           "",
		"go test -run TestOfTheUser":                        "",
		"go test ./node -run 'Test(Read|Write)_'":           "TestWrite_ matches no test",
		"go test -run='Read_|Main' ./node":                  "Main matches no test",
		"go test ./node ./kv":                               "./kv has no tests",
	} {
		files, err := load(tree(map[string]string{
			"kv/a.go":        "// Package kv is tested by:\n//\n//\t" + command + "\npackage kv\n",
			"node/a_test.go": "package node\nfunc TestRead_Stale() {}\nfunc TestJoin_Twice() {}\nfunc TestMain() {}\n",
		}))
		if err != nil {
			t.Fatal(err)
		}
		broken := checkTestCommands(files)
		if want == "" && len(broken) > 0 {
			t.Errorf("%s: found %q, want nothing", command, broken)
		}
		if want != "" && (len(broken) != 1 || !strings.HasSuffix(broken[0], want)) {
			t.Errorf("%s: found %q, want one line with %q", command, broken, want)
		}
	}
}
