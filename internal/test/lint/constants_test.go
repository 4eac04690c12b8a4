package lint_test

import (
	"go/ast"
	"go/constant"
	"go/token"
	"time"
)

// constants evaluates the constants of the module from its source, since most are not exported. A constant is named
// FOLDER.NAME, with quorate for the root. A field in a literal of a struct is named FOLDER.DECLARATION.FIELD.
type constants map[string]definition

type definition struct {
	value ast.Expr
	in    file
}

func constantsOf(files []file) constants {
	all := make(constants)
	addFields := func(f file, name string, declaration ast.Node) {
		ast.Inspect(declaration, func(n ast.Node) bool {
			if field, ok := n.(*ast.KeyValueExpr); ok {
				if key, ok := field.Key.(*ast.Ident); ok {
					all[qualify(f.folder, name+"."+key.Name)] = definition{field.Value, f}
				}
			}
			return true
		})
	}
	for _, f := range files {
		if f.test {
			continue
		}
		ast.Inspect(f.syntax, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.FuncDecl:
				addFields(f, n.Name.Name, n)
				return false
			case *ast.ValueSpec:
				for i, value := range n.Values {
					all[qualify(f.folder, n.Names[i].Name)] = definition{value, f}
					addFields(f, n.Names[i].Name, value)
				}
			}
			return true
		})
	}
	return all
}

func qualify(folder, name string) string {
	if folder == "." {
		folder = "quorate"
	}
	return folder + "." + name
}

// nameOf returns the name of what an identifier or selector in a file refers to, or "".
func nameOf(e ast.Expr, in file) string {
	switch e := e.(type) {
	case *ast.Ident:
		return qualify(in.folder, e.Name)
	case *ast.SelectorExpr:
		if pkg, ok := e.X.(*ast.Ident); ok {
			folder, _ := folderOf(in.imports[pkg.Name])
			return qualify(folder, e.Sel.Name)
		}
	}
	return ""
}

var timeUnits = map[string]time.Duration{"time.Millisecond": time.Millisecond, "time.Second": time.Second, "time.Minute": time.Minute, "time.Hour": time.Hour}

// value returns the value of a constant, which is of kind constant.Unknown if there is none.
func (c constants) value(name string) constant.Value {
	if unit, ok := timeUnits[name]; ok {
		return constant.MakeInt64(int64(unit))
	}
	d, ok := c[name]
	if !ok {
		return constant.MakeUnknown()
	}
	return c.evaluate(d.value, d.in)
}

func (c constants) evaluate(e ast.Expr, in file) constant.Value {
	switch e := e.(type) {
	case *ast.BasicLit:
		return constant.MakeFromLiteral(e.Value, e.Kind, 0)
	case *ast.ParenExpr:
		return c.evaluate(e.X, in)
	case *ast.CallExpr:
		if function, ok := e.Fun.(*ast.Ident); ok && function.Name == "len" {
			return constant.MakeInt64(int64(len(constant.StringVal(c.evaluate(e.Args[0], in)))))
		}
	case *ast.BinaryExpr:
		x, y := c.evaluate(e.X, in), c.evaluate(e.Y, in)
		switch e.Op {
		case token.SHL:
			bits, _ := constant.Uint64Val(y)
			return constant.Shift(x, token.SHL, uint(bits))
		case token.QUO:
			return constant.BinaryOp(x, token.QUO_ASSIGN, y) // of integers
		}
		return constant.BinaryOp(x, e.Op, y)
	}
	return c.value(nameOf(e, in))
}
