package lint_test

import (
	"go/ast"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	// tracePattern matches a section such as "A write" that begins with a block of code.
	tracePattern = regexp.MustCompile("(?ms)^## (?:A )?([\\w ]+)\n\n```\n(.*?)^```")
	// stepPattern matches the first two columns of a step: a function or a method, and its package.
	// Lines that are indented or begin with several words explain a step.
	stepPattern = regexp.MustCompile(`(?m)^(\w+\.\w+|\w+ ) +(\S+)`)
)

// TestArchitecture_TracesNameFunctions keeps the traces of a write, a read and so on up to date with the code.
func TestArchitecture_TracesNameFunctions(t *testing.T) {
	files, err := moduleFiles()
	if err != nil {
		t.Fatal(err)
	}
	page, err := os.ReadFile(filepath.Join(root, "docs", "internals/architecture.md"))
	if err != nil {
		t.Fatal(err)
	}
	functions := functionsOf(files)
	var flows []string
	for _, trace := range tracePattern.FindAllStringSubmatch(strings.ReplaceAll(string(page), "\r\n", "\n"), -1) {
		flow := trace[1]
		if flow == "Components" {
			continue
		}
		flows = append(flows, flow)
		steps := stepPattern.FindAllStringSubmatch(trace[2], -1)
		if len(steps) == 0 {
			t.Errorf("the trace of a %s names no function", flow)
		}
		for _, step := range steps {
			name, pkg := strings.TrimSpace(step[1]), step[2]
			if !functions[pkg+"."+name] {
				t.Errorf("the trace of a %s names %s, which package %s does not have", flow, name, pkg)
			}
		}
	}
	for _, flow := range []string{"write", "read", "watch", "backup"} {
		if !slices.Contains(flows, flow) {
			t.Errorf("there is no trace of a %s", flow)
		}
	}
}

// pathPattern matches the path of a source file, which may lack its first folders, or of a folder in internal.
var pathPattern = regexp.MustCompile("`([\\w/]+\\.go|internal/[\\w/]+)`")

// TestArchitecture_PathsExist keeps the page from sending a reader to a file that has moved, or past a group.
func TestArchitecture_PathsExist(t *testing.T) {
	files, err := moduleFiles()
	if err != nil {
		t.Fatal(err)
	}
	page, err := os.ReadFile(filepath.Join(root, "docs", "internals/architecture.md"))
	if err != nil {
		t.Fatal(err)
	}
	var named []string
	for _, match := range pathPattern.FindAllStringSubmatch(string(page), -1) {
		path := match[1]
		named = append(named, path)
		if !slices.ContainsFunc(files, func(f file) bool { return within(f.folder, path) || strings.HasSuffix("/"+f.path, "/"+path) }) {
			t.Errorf("the page names %s, which does not exist", path)
		}
	}
	for _, group := range slices.Concat(layers...) {
		if filepath.Dir(group) == "internal" && !slices.Contains(named, group) {
			t.Errorf("the page does not name the group %s", group)
		}
	}
}

// functionsOf returns the functions and methods outside of tests, as package.Function and package.Type.Method.
func functionsOf(files []file) map[string]bool {
	functions := make(map[string]bool)
	for _, f := range files {
		if f.test {
			continue
		}
		for _, declaration := range f.syntax.Decls {
			function, ok := declaration.(*ast.FuncDecl)
			if !ok {
				continue
			}
			name := function.Name.Name
			if function.Recv != nil {
				name = receiver(function) + "." + name
			}
			functions[f.syntax.Name.Name+"."+name] = true
		}
	}
	return functions
}
