package lint_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/test/testkit"
)

// Go compiles generic code in the package that uses it, for each type and after each edit.

// declarations are what a user's package has for each type of rows. The @ stands for its number.
var declarations = map[string]string{
	"table": `var Table@ = quorate.NewTable[string, Row@]("t@")`,
	"index": `func Index@(t quorate.Table[string, Row@], f func(string, Row@) (int, bool)) any { return quorate.NewIndex(t, "x", f) }`,
	"command": `func (Row@) Apply(*quorate.Tx) (Row@, error) { return Row@{}, nil }
		var Command@ = quorate.Write[Row@]("C@", "")
		func Do@(on quorate.Executor) (Row@, error) { return quorate.Do(nil, on, Row@{}) }`,
	"sort": `func Sort@(rows []Row@, f func(a, b Row@) int) { slices.SortFunc(rows, f) }`,
}

// A generic sort is the measure, because the size of code depends on the compiler, its flags and the processor.
func TestRoot_CompilesOnlyConversionsForEachType(t *testing.T) {
	testkit.Sequential(t)
	perType := func(kind string) int { return (codeBytes(t, kind, 3) - codeBytes(t, kind, 1)) / 2 }
	sort := perType("sort")
	// With its machinery, a table took seven sorts. An index comes with its table.
	for kind, sortsMax := range map[string]float64{"table": 2, "index": 2.5, "command": 0.5} {
		size := perType(kind)
		if sorts := float64(size) / float64(sort); size <= 0 || sorts > sortsMax {
			t.Errorf("each %s adds %d bytes of code to its package, as much as %.1f sorts: move code to internal/core", kind, size, sorts)
		}
	}
}

// Go also compiles the generic types that a package can reach through fields and signatures, unexported ones included.
func TestEntryPoints_LeadToFewGenerics(t *testing.T) {
	testkit.Sequential(t)
	const compression, machinery = "github.com/klauspost/", module + "/internal/base/rangeindex"
	for _, c := range []struct {
		pkg, use        string
		present, absent string
	}{
		{pkg: "cli", use: "func Main() { cli.Main(nil) }", absent: machinery},
		{pkg: "quoratetest", use: "var Local = quoratetest.NewLocal(nil, nil)", present: machinery, absent: compression},
		{pkg: "node", use: "var Node *node.Node", present: machinery, absent: compression},
		{pkg: "node", use: "var Node *node.Node", present: machinery, absent: "internal/sync.(*HashTrieMap"}, // see package syncmap
	} {
		object, _ := compileSource(t, fmt.Sprintf("package user\nimport %q\n%s\n", module+"/"+c.pkg, c.use))
		functions := compiledFunctions(t, object)
		compiles := func(prefix string) bool {
			return slices.ContainsFunc(functions, func(f compiledFunction) bool { return strings.HasPrefix(f.name, prefix) })
		}
		if !compiles(c.present) {
			t.Errorf("%s: the check finds no function of %s", c.use, c.present)
		}
		if compiles(c.absent) {
			t.Errorf("%s compiles generic code of %s: hide the type that leads there behind an interface", c.use, c.absent)
		}
	}
}

// BenchmarkCompile measures the CPU time for compiling a package with some tables after an edit.
func BenchmarkCompile(b *testing.B) {
	for _, tables := range []int{1, 20} {
		b.Run(fmt.Sprint(tables, " tables"), func(b *testing.B) {
			compile(b, "table", tables, 0) // and its imports
			var total time.Duration
			for b.Loop() {
				_, spent := compile(b, "table", tables, time.Now().UnixNano())
				total += spent
			}
			b.ReportMetric(total.Seconds()/float64(b.N), "CPU-s/op")
		})
	}
}

// compile compiles a package with declarations for some types. It returns the object file and the CPU time. The build
// cache tells the packages of different edits apart.
func compile(t testing.TB, kind string, types int, edit int64) (object string, spent time.Duration) {
	t.Helper()
	source := fmt.Sprintf("package user\nimport (%q; %q)\nvar _ = slices.Max[[]int]\nvar _ quorate.Code\nconst Edit = %d\n", "slices", module, edit)
	for i := range types {
		source += strings.ReplaceAll("type Row@ struct{ Count@ int; Name string }\n"+declarations[kind]+"\n", "@", strconv.Itoa(i))
	}
	return compileSource(t, source)
}

func compileSource(t testing.TB, source string) (object string, spent time.Duration) {
	t.Helper()
	name := filepath.Join(t.TempDir(), "user.go")
	if err := os.WriteFile(name, []byte(source), 0o600); err != nil {
		t.Fatal(err)
	}
	list := exec.Command("go", "list", "-export", "-f", "{{.Export}}", name)
	return strings.TrimSpace(outputOf(t, list)), list.ProcessState.UserTime() + list.ProcessState.SystemTime()
}

// codeBytes returns the size of the functions in such a package.
func codeBytes(t *testing.T, kind string, types int) (total int) {
	t.Helper()
	object, _ := compile(t, kind, types, 0)
	for _, f := range compiledFunctions(t, object) {
		total += f.bytes
	}
	return total
}

type compiledFunction struct {
	name  string
	bytes int
}

func compiledFunctions(t *testing.T, object string) (functions []compiledFunction) {
	t.Helper()
	for line := range strings.Lines(outputOf(t, exec.Command("go", "tool", "nm", "-size", object))) {
		if fields := strings.Fields(line); len(fields) > 3 && fields[2] == "T" {
			size, _ := strconv.Atoi(fields[1]) // a total of 0 fails the test
			functions = append(functions, compiledFunction{fields[3], size})
		}
	}
	return functions
}

func outputOf(t testing.TB, command *exec.Cmd) string {
	t.Helper()
	command.Stderr = t.Output()
	out, err := command.Output()
	if err != nil {
		t.Fatalf("%s: %v", command, err)
	}
	return string(out)
}
