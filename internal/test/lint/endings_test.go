package lint_test

import (
	"fmt"
	"go/ast"
	"slices"
	"strings"
)

// selected is the import and the name that an expression such as time.Now
// names; nothing where it is a field or a method.
func (f file) selected(expr *ast.SelectorExpr) (imported, name string) {
	qualifier, ok := expr.X.(*ast.Ident)
	if !ok {
		return "", ""
	}
	return f.imports[qualifier.Name], expr.Sel.Name
}

// hookPackages is the packages whose variables an init function may set.
var hookPackages = []string{"internal/core", "internal/sys/platform", "internal/sys/dial", "internal/types/gotype", "internal/types/packed/layout"}

// onlySetsHooks reports whether each statement assigns to a variable of hookPackages.
func (f file) onlySetsHooks(body *ast.BlockStmt) bool {
	for _, statement := range body.List {
		assignment, ok := statement.(*ast.AssignStmt)
		if !ok || len(assignment.Lhs) != 1 {
			return false
		}
		target, ok := assignment.Lhs[0].(*ast.SelectorExpr)
		if !ok {
			return false
		}
		if hooks, ok := target.X.(*ast.SelectorExpr); ok { // the target is a field of that variable
			target = hooks
		}
		imported, _ := f.selected(target)
		if !slices.Contains(hookPackages, strings.TrimPrefix(imported, module+"/")) {
			return false
		}
	}
	return true
}

// helperEntry begins the only files that may take over a process before main: one that their package has started as a helper.
const helperEntry = "internal/sys/job/helper_"

// checkEndings finds code that ends the process where a library must not, and
// code that runs before main.
func checkEndings(files []file) (broken []string) {
	for _, f := range files {
		if f.test || strings.HasPrefix(f.path, helperEntry) {
			continue
		}
		mayEnd := f.folder == "cli" || f.folder == "cmd/quorate"
		ast.Inspect(f.syntax, func(node ast.Node) bool {
			switch n := node.(type) {
			case *ast.FuncDecl:
				if n.Recv == nil && n.Name.Name == "init" && !f.onlySetsHooks(n.Body) {
					broken = append(broken, f.at(n)+": an init function may only set the hooks of "+strings.Join(hookPackages, ", "))
				}
			case *ast.SelectorExpr:
				imported, name := f.selected(n)
				ends := imported == "os" && name == "Exit" || imported == "log" && strings.HasPrefix(name, "Fatal")
				if ends && !mayEnd {
					broken = append(broken, fmt.Sprintf("%s: %s.%s ends the process; only cli and cmd may", f.at(n), imported, name))
				}
			}
			return true
		})
	}
	return broken
}
