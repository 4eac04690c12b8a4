package mutation_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/printer"
	"go/token"
	"go/types"
	"io"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/test/mutation"
)

// A bug that does not compile proves nothing about the tests. Building all bugs takes many minutes,
// and checking their types a few seconds.
func TestBugs_TypeCheck(t *testing.T) {
	bugs := load(t)
	c := newChecker(t, bugs)
	for _, bug := range bugs {
		if err := c.check(bug); err != nil {
			t.Errorf("%s does not compile:\n%v", bug.Name, err)
		}
	}
}

func TestChecker_FindsMistakes(t *testing.T) {
	const file, call = "internal/test/mutation/mutation.go", "\t\tedits, err := parseSection(section)\n"
	edit := func(old, replacement string) mutation.Bug {
		return mutation.Bug{Edits: []mutation.Edit{{File: file, Old: old, New: replacement}}}
	}
	c := newChecker(t, []mutation.Bug{edit(call, call)})
	for want, bug := range map[string]mutation.Bug{
		"undefined: part":             edit(call, "\t\tedits, err := parseSection(part)\n"),
		"declared and not used: left": edit(call, call+"\t\tleft := 1\n"),
		`"os" imported`:               edit("os.ReadFile(path)\n", "[]byte(nil), error(nil)\n"),
		"not enough arguments":        edit("func parseSection(section string) (", "func parseSection(section string, n int) ("),
		"expected operand":            edit(call, "\t\tedits, err := ,\n"),
	} {
		if err := c.check(bug); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
	if err := c.check(edit(call, call+"\t\tedits = nil\n")); err != nil {
		t.Errorf("a bug that compiles is refused: %v", err)
	}
}

const module = "github.com/quorate/quorate"

// listedPackage is what go list prints about a package.
type listedPackage struct {
	ImportPath, Dir, Export string
	GoFiles, Deps           []string
}

// checker type-checks the packages that a bug changes, without their tests.
type checker struct {
	set *token.FileSet
	// root is absolute, as the folders of packages are.
	root             string
	byPath, byFolder map[string]*listedPackage
	// compiled imports packages as the go command has compiled them.
	compiled types.Importer
	// sources holds the unchanged files by path.
	sources map[string]*ast.File
}

func newChecker(t *testing.T, bugs []mutation.Bug) *checker {
	t.Helper()
	folders := make(map[string]bool)
	for _, bug := range bugs {
		for _, e := range bug.Edits {
			folders["./"+path.Dir(e.File)] = true
		}
	}
	list := exec.Command("go", append([]string{"list", "-deps", "-export", "-json=ImportPath,Dir,Export,GoFiles,Deps"}, slices.Sorted(maps.Keys(folders))...)...)
	list.Dir = root
	list.Stderr = os.Stderr
	out, err := list.Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	c := &checker{
		set: token.NewFileSet(), sources: make(map[string]*ast.File),
		byPath: make(map[string]*listedPackage), byFolder: make(map[string]*listedPackage),
	}
	for decoder := json.NewDecoder(bytes.NewReader(out)); decoder.More(); {
		p := new(listedPackage)
		if err := decoder.Decode(p); err != nil {
			t.Fatal(err)
		}
		c.byPath[p.ImportPath] = p
		c.byFolder[p.Dir] = p
	}
	// The root as the go command spells it, which matters if the path has symbolic links.
	for _, p := range c.byPath {
		if rest, ok := strings.CutPrefix(p.ImportPath, module); ok {
			c.root = strings.TrimSuffix(p.Dir, filepath.FromSlash(rest))
		}
	}
	c.compiled = importer.ForCompiler(c.set, "gc", func(path string) (io.ReadCloser, error) {
		p, ok := c.byPath[path]
		if !ok {
			return nil, fmt.Errorf("no package with a planted bug depends on %s", path)
		}
		return os.Open(p.Export)
	})
	return c
}

// check returns the errors in the packages that a bug changes. Whether it breaks their importers, which
// needs a change of an exported declaration, shows when it is planted.
func (c *checker) check(bug mutation.Bug) error {
	contents, err := bug.Overlay(c.root)
	if err != nil {
		return err
	}
	b := &buggyBuild{checker: c, files: make(map[string]*ast.File), checked: make(map[string]*types.Package)}
	for file, content := range contents {
		file = filepath.Join(c.root, filepath.FromSlash(file))
		p := c.byFolder[filepath.Dir(file)]
		if p == nil || !slices.Contains(p.GoFiles, filepath.Base(file)) {
			return fmt.Errorf("%s is not a source file of this build", file)
		}
		if b.files[file], err = parser.ParseFile(c.set, file, content, parser.SkipObjectResolution); err != nil {
			return err
		}
		source, err := c.source(file)
		if err != nil {
			return err
		}
		b.changed = append(b.changed, p.ImportPath)
		b.whole = b.whole || declarations(b.files[file]) != declarations(source)
	}
	for _, path := range b.changed {
		if _, err := b.Import(path); err != nil {
			return err
		}
	}
	return errors.Join(b.errs...)
}

// source returns a file without a bug.
func (c *checker) source(path string) (file *ast.File, err error) {
	if c.sources[path] == nil {
		c.sources[path], err = parser.ParseFile(c.set, path, nil, parser.SkipObjectResolution)
	}
	return c.sources[path], err
}

// buggyBuild is the packages with one bug.
type buggyBuild struct {
	*checker
	// files holds the changed files by path, and changed the import paths of their packages.
	files   map[string]*ast.File
	changed []string
	// whole is true if the bug changes a declaration, which can break the functions of other files.
	whole   bool
	checked map[string]*types.Package
	errs    []error
}

// Import implements types.Importer. It checks the source of packages that the bug affects.
func (b *buggyBuild) Import(path string) (*types.Package, error) {
	p := b.byPath[path]
	affected := func(changed string) bool { return changed == path || slices.Contains(p.Deps, changed) }
	if p == nil || !slices.ContainsFunc(b.changed, affected) {
		return b.compiled.Import(path)
	}
	if checked := b.checked[path]; checked != nil {
		return checked, nil
	}
	var files []*ast.File
	for _, name := range p.GoFiles {
		file, err := b.file(filepath.Join(p.Dir, name))
		if err != nil {
			return nil, err
		}
		files = append(files, file)
	}
	config := types.Config{Importer: b, Error: func(err error) {
		// In a file without bodies, missing bodies and unused imports are expected. Both are soft errors.
		if e, ok := errors.AsType[types.Error](err); !ok || !e.Soft || b.whole || b.files[b.set.File(e.Pos).Name()] != nil {
			b.errs = append(b.errs, err)
		}
	}}
	b.checked[path], _ = config.Check(path, b.set, files, nil) // the errors are in b.errs
	return b.checked[path], nil
}

// file returns a file with the bug. Of other files it returns what the bug can affect.
func (b *buggyBuild) file(path string) (*ast.File, error) {
	if changed := b.files[path]; changed != nil {
		return changed, nil
	}
	source, err := b.source(path)
	if err != nil || b.whole {
		return source, err
	}
	return withoutBodies(source), nil
}

// withoutBodies returns a copy of a file whose functions have no bodies.
func withoutBodies(file *ast.File) *ast.File {
	stripped := *file
	stripped.Decls = slices.Clone(file.Decls)
	for i, decl := range stripped.Decls {
		if function, ok := decl.(*ast.FuncDecl); ok {
			signature := *function
			signature.Body = nil
			stripped.Decls[i] = &signature
		}
	}
	return &stripped
}

// declarations returns the declarations of a file as text, without the bodies of functions.
func declarations(file *ast.File) string {
	var text strings.Builder
	// A set without the file has no positions, so lines that have moved print the same.
	_ = printer.Fprint(&text, token.NewFileSet(), withoutBodies(file).Decls) // a Builder never fails
	return text.String()
}
