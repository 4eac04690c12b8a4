package lint_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// optional is what only the options of cli.Main, or a service's own imports, may bring into a program.
var optional = []string{
	"github.com/aws", "github.com/yuin/gopher-lua",
	module + "/backup/s3", module + "/internal/ops/dump", module + "/internal/demo", module + "/kv", module + "/internal/redis/collection",
	module + "/lease",
}

func TestReadmeService_LinksOnlyWhatItUses(t *testing.T) {
	service, server := dependencies(t, "./examples/tickets"), dependencies(t, "./cmd/quorate")
	for _, folder := range optional {
		isWithin := func(dependency string) bool { return within(dependency, folder) }
		if i := slices.IndexFunc(service, isWithin); i >= 0 {
			t.Errorf("the README's service links %s: bring it in by an option of cli.Main", service[i])
		}
		if !slices.ContainsFunc(server, isWithin) {
			t.Errorf("the program quorate does not link %s: has the package moved?", folder)
		}
	}
}

func TestDeclaringOrCallingAService_LinksNoToolsOfOperators(t *testing.T) {
	for _, dependency := range dependencies(t, ".", "./client", "./kv", "./lease") {
		if within(dependency, module+"/internal/rowtool") || within(dependency, module+"/internal/types/jsonschema") {
			t.Errorf("a program without a node links %s", dependency)
		}
	}
}

// The README and the tutorial build with this tag. Without it, Pebble compiles the C source of zstd, which no node uses.
func TestReadmeService_WithItsTag_CompilesNoZstdInC(t *testing.T) {
	const zstd = "github.com/DataDog/zstd"
	t.Setenv("CGO_ENABLED", "1")
	if slices.Contains(dependencies(t, "-tags=pebblegozstd", "./examples/tickets"), zstd) {
		t.Errorf("the tag pebblegozstd does not leave out %s", zstd)
	}
}

// One command with other options would cost a newcomer a second build from scratch.
func TestReadmeAndTutorial_BuildWithTheSameOptions(t *testing.T) {
	const options = "-tags pebblegozstd -gcflags all=-dwarf=false"
	const allTests = "go test ./..." // some of them build programs with Go's defaults anyway
	goCommand := regexp.MustCompile("go (build|run|test) [^`#\n]*")
	for _, page := range []string{"README.md", "docs/tutorial.md"} {
		text, err := os.ReadFile(filepath.Join(root, page))
		if err != nil {
			t.Fatal(err)
		}
		commands := goCommand.FindAllString(string(text), -1)
		if len(commands) == 0 {
			t.Errorf("the check finds no command in %s", page)
		}
		for _, command := range commands {
			if !strings.Contains(command, options) && strings.TrimSpace(command) != allTests {
				t.Errorf("%s: %s lacks %s", page, command, options)
			}
		}
	}
}

// dependencies returns the packages that a build compiles.
func dependencies(t *testing.T, args ...string) []string {
	t.Helper()
	list := exec.Command("go", append([]string{"list", "-deps"}, args...)...)
	list.Dir = root
	return strings.Fields(outputOf(t, list))
}
