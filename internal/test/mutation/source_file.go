package mutation

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"slices"
	"strings"
)

// sourceFile is a Go file whose functions can get other bodies, each behind a switch:
//
//	func double(n int) int {
//		if plantedBug1 != "" { return func(n int) int { return 3 * n }(n) }
//		return 2 * n
//	}
//
// A body becomes a function literal rather than a block, so that its labels, and its parameters and results on the
// left of :=, keep their meaning.
type sourceFile struct {
	// outline holds the text before each function's body, and then the text after the last body.
	outline   []string
	functions []function
	variables []string
}

type function struct {
	// body includes its braces.
	body string
	// call is a statement that runs body as a function literal, and returns.
	call string
	// switches holds the statements that precede the statements of body.
	switches string
}

func parseSource(name, content string) (*sourceFile, error) {
	tree, err := parser.ParseFile(token.NewFileSet(), name, content, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	between := func(from, to token.Pos) string { return content[from-tree.FileStart : to-tree.FileStart] }
	text := func(n ast.Node) string { return between(n.Pos(), n.End()) }
	file, at := new(sourceFile), tree.FileStart
	for _, decl := range tree.Decls {
		if f, ok := decl.(*ast.FuncDecl); ok && f.Body != nil {
			file.outline = append(file.outline, between(at, f.Body.Pos()))
			file.functions = append(file.functions, function{body: text(f.Body), call: literalCall(f, text)})
			at = f.Body.End()
		}
	}
	file.outline = append(file.outline, between(at, tree.FileEnd))
	return file, nil
}

// literalCall returns function.call for a declaration. The literal captures the receiver and the type parameters.
func literalCall(f *ast.FuncDecl, text func(ast.Node) string) string {
	var params, args []string
	for _, field := range f.Type.Params.List {
		paramType := text(field.Type)
		if variadic, ok := field.Type.(*ast.Ellipsis); ok {
			paramType = "[]" + text(variadic.Elt)
		}
		for _, name := range field.Names {
			if name.Name != "_" {
				params = append(params, name.Name+" "+paramType)
				args = append(args, name.Name)
			}
		}
	}
	head := "func(" + strings.Join(params, ", ") + ") "
	tail := text(f.Body) + "(" + strings.Join(args, ", ") + ")"
	if f.Type.Results == nil {
		return head + tail + "; return"
	}
	return "return " + head + text(f.Type.Results) + tail
}

// canSwitchTo reports whether changed differs from s only in bodies that work in a function literal. The functions
// recover, runtime.Caller and runtime.Callers would notice its additional stack frame.
func (s *sourceFile) canSwitchTo(changed *sourceFile) bool {
	return slices.Equal(s.outline, changed.outline) && slices.EqualFunc(s.functions, changed.functions, func(old, f function) bool {
		return f.body == old.body || !strings.Contains(f.body, "recover()") && !strings.Contains(f.body, "runtime.Caller")
	})
}

// addSwitch declares a string variable. If it is not empty, the functions of s run the bodies of changed.
func (s *sourceFile) addSwitch(variable string, changed *sourceFile) {
	s.variables = append(s.variables, variable)
	for i, f := range changed.functions {
		if f.body != s.functions[i].body {
			s.functions[i].switches += fmt.Sprintf("\nif %s != \"\" { %s }\n", variable, f.call)
		}
	}
}

// String returns the file with all its switches.
func (s *sourceFile) String() string {
	var text strings.Builder
	for i, f := range s.functions {
		text.WriteString(s.outline[i] + "{" + f.switches + strings.TrimPrefix(f.body, "{"))
	}
	text.WriteString(s.outline[len(s.functions)])
	for _, variable := range s.variables {
		fmt.Fprintf(&text, "\nvar %s string\n", variable)
	}
	return text.String()
}
