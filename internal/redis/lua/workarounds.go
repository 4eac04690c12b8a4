package lua

import (
	"slices"
	"strconv"
	"strings"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/ast"
)

// gopher-lua v1.1.2 compiles some statements to wrong code, without an error. This file rewrites them
// to forms that it compiles correctly.

// Names that no script can use.
const (
	identityName = "..." // a function that returns its arguments
	setListName  = "{}"  // a function that adds the last elements to a table constructor
	loopName     = "::"  // the first local variable of a loop
)

// workAround rewrites a node if the compiler would get it wrong.
func workAround(node any) {
	switch node := node.(type) {
	case *ast.AssignStmt:
		evaluateBeforeAssigning(node)
	case *ast.LocalAssignStmt:
		// In local f = function … the function must not see the new f. The parser sets the last line
		// only for local function f.
		if len(node.Exprs) == 1 && is[*ast.FunctionExpr](node.Exprs[0]) && node.LastLine() == 0 {
			node.Exprs = identityCall(node.Exprs...)
		}
	case *ast.GenericForStmt:
		// In for k, v in next, t the first key would be left over from an earlier statement.
		if len(node.Exprs) > 1 || !hasManyValues(node.Exprs[0]) {
			node.Exprs = identityCall(node.Exprs...)
		}
	case *ast.Field:
		// In {1, n = f()} the list would get more elements.
		if node.Key != nil {
			keepFirstValue(node.Value)
		}
	}
}

// evaluateBeforeAssigning keeps the compiler from using the targets of an assignment for intermediate
// results. a, b = b, a would give both the same value, a = f() and b would keep a if f returns false, and
// a = (f()) would overwrite the variables after a.
func evaluateBeforeAssigning(s *ast.AssignStmt) {
	first := s.Rhs[0]
	inParentheses := (is[*ast.FuncCallExpr](first) || is[*ast.Comma3Expr](first)) && !hasManyValues(first)
	if len(s.Lhs) == 1 && len(s.Rhs) == 1 && !is[*ast.LogicalOpExpr](first) && !inParentheses {
		return
	}
	s.Rhs = identityCall(s.Rhs...)
	for _, target := range s.Lhs[:len(s.Lhs)-1] {
		if element, ok := target.(*ast.AttrGetExpr); ok { // as in t.next, t = u, u
			element.Object = callOf(identityName, element, []ast.Expr{element.Object})
		}
	}
}

// longTable returns the expression that replaces a table constructor. The compiler stores elements in
// groups of 50, and overwrites a full group if a key or a call follows it. It miscounts more than 511
// groups. So the elements of such a constructor get keys.
func (b *bounder) longTable(t *ast.TableExpr) ast.Expr {
	list := slices.DeleteFunc(slices.Clone(t.Fields), func(f *ast.Field) bool { return f.Key != nil })
	if len(list) < lua.FieldsPerFlush {
		return t
	}
	last := t.Fields[len(t.Fields)-1]
	open := last.Key == nil && hasManyValues(last.Value)
	if !open && len(list) == len(t.Fields) && len(list) <= 511*lua.FieldsPerFlush {
		return t
	}
	for i, field := range list {
		field.Key = &ast.NumberExpr{Value: strconv.Itoa(i + 1)}
		field.Key.SetLine(field.Value.Line())
		b.count(field.Key)
	}
	if !open {
		return t
	}
	t.Fields = t.Fields[:len(t.Fields)-1]
	return callWith(setListName, t, []ast.Expr{t, last.Key, last.Value})
}

// beginLoop puts a statement at the start of a loop. Without it, a loop that begins with a jump, as in
// if false then, would repeat from a wrong place.
//
// If the loop contains a function, the statement is a closure. break ends the variables that closures refer to
// only if the compiler has seen one in the outermost block of the loop.
func beginLoop(node any, hasFunction bool) (addsFunction bool) {
	var body *[]ast.Stmt
	switch loop := node.(type) {
	case *ast.WhileStmt:
		body = &loop.Stmts
	case *ast.RepeatStmt:
		body = &loop.Stmts
	case *ast.NumberForStmt:
		body = &loop.Stmts
	case *ast.GenericForStmt:
		body = &loop.Stmts
	default:
		return false
	}
	first := &ast.LocalAssignStmt{Names: []string{loopName}}
	if hasFunction {
		itself := &ast.ReturnStmt{Exprs: []ast.Expr{&ast.IdentExpr{Value: loopName}}}
		first.Exprs = []ast.Expr{&ast.FunctionExpr{ParList: &ast.ParList{}, Stmts: []ast.Stmt{itself}}}
	}
	*body = slices.Insert(*body, 0, ast.Stmt(first))
	return hasFunction
}

func is[T ast.Expr](e ast.Expr) bool {
	_, ok := e.(T)
	return ok
}

// hasManyValues reports whether an expression at the end of a list may have any number of values.
func hasManyValues(e ast.Expr) bool {
	switch e := e.(type) {
	case *ast.FuncCallExpr:
		return !e.AdjustRet
	case *ast.Comma3Expr:
		return !e.AdjustRet
	}
	return false
}

// identityCall returns one call that has the values of a list of expressions.
func identityCall(list ...ast.Expr) []ast.Expr {
	return []ast.Expr{callWith(identityName, list[0], list)}
}

// hiddenGoto stands for goto while a script is parsed. The parser reserves that word, and Lua 5.1 does not.
const hiddenGoto = "goto_Hq7v"

func hideGoto(text string) string    { return strings.ReplaceAll(text, "goto", hiddenGoto) }
func restoreGoto(text string) string { return strings.ReplaceAll(text, hiddenGoto, "goto") }

// length is the operator #. That of the interpreter calls __len of a table, as Lua does since 5.2.
func length(l *lua.LState) int {
	switch v := l.Get(1).(type) {
	case lua.LString:
		return push(l, lua.LNumber(len(v)))
	case *lua.LTable:
		return push(l, lua.LNumber(v.Len()))
	}
	raise(l, "attempt to get length of a %s value", l.Get(1).Type())
	return 0
}

func identity(l *lua.LState) int { return l.GetTop() }

// setList stores its arguments after the second in a table, from an index on, and returns the table.
func setList(l *lua.LState) int {
	t, first := l.CheckTable(1), l.CheckInt(2)
	for i := 3; i <= l.GetTop(); i++ {
		t.RawSetInt(first+i-3, l.Get(i))
	}
	return push(l, t)
}
