package lint_test

import (
	"bytes"
	"fmt"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"maps"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/test/testkit"
)

// Go compiles the methods of an instantiated generic type in each package that can reach the type through fields and
// signatures, unexported ones included. For Pebble's DB those are hundreds of functions, and seconds after each edit.

// pebblePackage matches the import paths of Pebble and of the libraries that it is built from.
var pebblePackage = regexp.MustCompile(`^github\.com/(cockroachdb|RaduBerinde)/`)

// pebbleSymbol begins the names of the compiled methods of a map to which Pebble's DB, iterators and cache all lead.
const pebbleSymbol = "github.com/cockroachdb/swiss.(*Map["

// pebbleUsers is the packages that open a database of Pebble, and so must compile its generic code.
var pebbleUsers = []string{module + "/internal/storage", module + "/migrate"}

func TestPebble_GenericsStayHidden(t *testing.T) {
	testkit.Sequential(t)
	objects := compiledPackages(t)
	ours := slices.DeleteFunc(slices.Sorted(maps.Keys(objects)), func(path string) bool { return !within(path, module) })
	imports := importer.ForCompiler(token.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) { return os.Open(objects[path]) })
	leaksOf := func(path string) []string {
		pkg, err := imports.Import(path)
		if err != nil {
			t.Fatal(err)
		}
		return leaks(pkg)
	}

	t.Run("no exported name leads to them", func(t *testing.T) {
		if len(leaksOf("github.com/cockroachdb/pebble/v2")) == 0 {
			t.Error("the check finds no generic type in Pebble itself")
		}
		for _, path := range ours {
			for _, leak := range leaksOf(path) {
				t.Errorf("%s: hide Pebble behind an interface, as internal/storage/pebble.go does", leak)
			}
		}
	})

	// This also finds a type that only the body of an inlined or generic function names.
	t.Run("no other package compiles them", func(t *testing.T) {
		for _, path := range ours {
			object, err := os.ReadFile(objects[path])
			if err != nil {
				t.Fatal(err)
			}
			if got, want := bytes.Contains(object, []byte(pebbleSymbol)), slices.Contains(pebbleUsers, path); got != want {
				t.Errorf("%s compiles generic functions of Pebble: %t, want %t", path, got, want)
			}
		}
	})
}

// compiledPackages returns the object files of the module's packages and their dependencies, by import path.
func compiledPackages(t *testing.T) map[string]string {
	t.Helper()
	list := exec.Command("go", "list", "-deps", "-export", "-f", "{{if .Export}}{{.ImportPath}} {{.Export}}{{end}}", module+"/...")
	objects := make(map[string]string)
	for line := range strings.Lines(outputOf(t, list)) {
		path, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		objects[path] = file
	}
	return objects
}

// leaks returns the ways from the exported names of a package to generic types of Pebble.
func leaks(pkg *types.Package) (ways []string) {
	seen := make(map[types.Type]bool)
	var visit func(typ types.Type, way string)
	visit = func(typ types.Type, way string) {
		typ = types.Unalias(typ)
		if seen[typ] {
			return
		}
		seen[typ] = true
		if named, ok := typ.(*types.Named); ok && named.TypeArgs().Len() > 0 && pebblePackage.MatchString(named.Obj().Pkg().Path()) {
			ways = append(ways, fmt.Sprintf("%s leads to %s", way, named))
			return
		}
		for _, part := range partsOf(typ) {
			visit(part.Type(), strings.TrimSuffix(way+"."+part.Name(), "."))
		}
	}
	for _, name := range pkg.Scope().Names() {
		if token.IsExported(name) && len(ways) == 0 {
			visit(pkg.Scope().Lookup(name).Type(), pkg.Name()+"."+name)
		}
	}
	return ways
}

// partsOf returns the fields, methods, parameters and element types that a type is made of.
func partsOf(typ types.Type) (parts []types.Object) {
	add := func(part types.Type) { parts = append(parts, types.NewVar(token.NoPos, nil, "", part)) }
	switch typ := typ.(type) {
	case *types.Named:
		add(typ.Underlying())
		for argument := range typ.TypeArgs().Types() {
			add(argument)
		}
		for method := range typ.Origin().Methods() {
			parts = append(parts, method)
		}
	case *types.Interface:
		for method := range typ.Methods() {
			parts = append(parts, method)
		}
	case *types.Struct:
		for field := range typ.Fields() {
			parts = append(parts, field)
		}
	case *types.Signature:
		for _, variable := range slices.Concat(slices.Collect(typ.Params().Variables()), slices.Collect(typ.Results().Variables())) {
			add(variable.Type())
		}
	case *types.Map:
		add(typ.Key())
		add(typ.Elem())
	case interface{ Elem() types.Type }: // a pointer, slice, array or channel
		add(typ.Elem())
	}
	return parts
}
