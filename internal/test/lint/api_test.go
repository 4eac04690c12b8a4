package lint_test

import (
	"fmt"
	"go/ast"
	"io/fs"
	"maps"
	"os"
	"reflect"
	"slices"
	"testing"
	"testing/fstest"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/core"
)

// checkCoreIsPlain finds type parameters in the machinery, which each user's package would compile again.
func checkCoreIsPlain(files []file) (broken []string) {
	for _, f := range files {
		if f.test || !within(f.folder, "internal/core") {
			continue
		}
		ast.Inspect(f.syntax, func(node ast.Node) bool {
			function, _ := node.(*ast.FuncType)
			typ, _ := node.(*ast.TypeSpec)
			if function != nil && function.TypeParams != nil || typ != nil && typ.TypeParams != nil {
				broken = append(broken, f.at(node)+": internal/core has no type parameters; convert in the root package")
			}
			return true
		})
	}
	return broken
}

// baseTypes is the types of package core by which the root package defines its own.
var baseTypes = map[string]reflect.Type{
	"Handle": reflect.TypeFor[core.Handle](), "Service": reflect.TypeFor[core.Service](), "Operation": reflect.TypeFor[core.Operation](),
}

// checkBridgeIsTheWay finds conversions between the root package and core that bypass package bridge.
func checkBridgeIsTheWay(files []file) (broken []string) {
	for _, f := range files {
		if f.folder == "." || f.folder == "internal/bridge" {
			continue
		}
		ast.Inspect(f.syntax, func(node ast.Node) bool {
			if f.castsBaseType(node) || (!f.test && f.namesInsideOfRoot(node)) {
				broken = append(broken, f.at(node)+": convert between the root package and core with a function of internal/bridge")
			}
			return true
		})
	}
	return broken
}

// castsBaseType reports whether a node is a conversion to a pointer to one of baseTypes, or to a type that they define.
func (f file) castsBaseType(node ast.Node) bool {
	call, ok := node.(*ast.CallExpr)
	if !ok {
		return false
	}
	pointer, ok := ast.Unparen(call.Fun).(*ast.StarExpr)
	if !ok {
		return false
	}
	target, ok := pointer.X.(*ast.SelectorExpr)
	if !ok {
		return false
	}
	imported, name := f.selected(target)
	return (imported == module || imported == module+"/internal/core") && (baseTypes[name] != nil || name == "View")
}

// namesInsideOfRoot reports whether a node is core.Hooks or core.CallOf.
func (f file) namesInsideOfRoot(node ast.Node) bool {
	selector, ok := node.(*ast.SelectorExpr)
	if !ok {
		return false
	}
	imported, name := f.selected(selector)
	return imported == module+"/internal/core" && (name == "Hooks" || name == "CallOf")
}

// checkRootShowsNoInternals finds internal packages in what go doc shows of the root package, other than in baseTypes. It
// removes the rest from the files.
func checkRootShowsNoInternals(files []file) (broken []string) {
	for _, f := range files {
		if f.test || f.folder != "." || !ast.FileExports(f.syntax) {
			continue
		}
		ast.Inspect(f.syntax, func(node ast.Node) bool {
			switch node := node.(type) {
			case *ast.BlockStmt:
				return false
			case *ast.FuncDecl:
				return reachable(node)
			case *ast.TypeSpec:
				base, _ := node.Type.(*ast.SelectorExpr)
				return base == nil || node.Assign.IsValid() || baseTypes[base.Sel.Name] == nil
			case *ast.SelectorExpr:
				if imported, name := f.selected(node); within(imported, module+"/internal") {
					broken = append(broken, fmt.Sprintf("%s: go doc shows %s of %s", f.at(node), name, imported))
				}
			}
			return true
		})
	}
	return broken
}

func TestRoot_ShowsNoInternals(t *testing.T) {
	sample := fstest.MapFS{"a.go": {Data: []byte(`package quorate
import "` + module + `/internal/core"
type View core.Handle
type Table struct{ impl *core.Table }
func (t Table) Get() { core.Hooks.NewTx() }
const Max = core.KeyBytesMax
type Tx = core.Handle
type Index core.Index
func (t Table) Slot() *core.Slot
`)}}
	files, err := load(sample)
	if got := checkRootShowsNoInternals(files); err != nil || len(got) != 4 {
		t.Errorf("the last four declarations of the sample show internals, but the check finds %q (%v)", got, err)
	}
	for _, line := range checkRootShowsNoInternals(rootFiles(t)) {
		t.Error(line)
	}
}

// rootFiles parses the root package anew, so that its caller may change the files.
func rootFiles(t *testing.T) (files []file) {
	t.Helper()
	tree := os.DirFS(root)
	names, err := fs.Glob(tree, "*.go")
	if err != nil || len(names) == 0 {
		t.Fatalf("the root has no Go files: %v", err)
	}
	for _, name := range names {
		f, err := parse(tree, name)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, f)
	}
	return files
}

// A defined type publishes the exported fields of its base, and the fields and methods of what that embeds. A struct publishes
// those of what it embeds.
func TestRoot_PublishesNothingOfCore(t *testing.T) {
	for _, base := range append(slices.Collect(maps.Values(baseTypes)), reflect.TypeFor[core.CallPart]()) {
		for field := range base.Fields() {
			if field.IsExported() || field.Anonymous {
				t.Errorf("the field %s of %s would be public", field.Name, base)
			}
		}
	}
	for method := range reflect.TypeFor[*core.CallPart]().Methods() {
		t.Errorf("%s would be a method of %T", method.Name, quorate.Call{})
	}
}
