package lua

import (
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"strconv"
	"strings"
	"sync"
	"time"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/ast"
	"github.com/yuin/gopher-lua/parse"
)

// Script is a compiled script.
type Script struct {
	SHA  string // in hex digits, as in EVALSHA
	Text string
	// Source is Text as the argument of calls, which share it. It must not be modified.
	Source []byte
	// Writes is false if the first line has the flag no-writes, and Flagged is true if there is such a line:
	//
	//	#!lua flags=no-writes,allow-stale
	Writes, Flagged bool
	proto           *lua.FunctionProto
	// log, timeMax and sizeLimit are zero in the cache; see On.
	log       *slog.Logger
	timeMax   time.Duration
	sizeLimit int
}

const (
	// ScriptBytesMax bounds the text of a script.
	ScriptBytesMax = 128 << 10
	// chunkName is the name of every script in errors.
	chunkName = "user_script"
	// nestingMax bounds nested expressions and statements, since they are compiled recursively.
	nestingMax = 400
)

// Compile returns the compiled script. The error is a sentence with the line, or an *Error about the flags.
func Compile(text string) (*Script, error) {
	compiled.mu.Lock()
	s, ok := compiled.byText[text]
	compiled.mu.Unlock()
	if ok {
		return s, nil
	}
	s = &Script{SHA: sum(text), Text: text}
	code, err := s.readFlags()
	if err != nil {
		return nil, err
	}
	if s.proto, err = compile(code); err != nil {
		return nil, err
	}
	s.Source = []byte(text)
	compiled.add(s)
	return s, nil
}

// knownFlags are the flags of Redis 7.0. All but no-writes have no meaning here.
const knownFlags = " no-writes allow-oom allow-stale no-cluster allow-cross-slot-keys "

// readFlags reads the line that begins with #!, if there is one, and returns the text without it.
func (s *Script) readFlags() (code string, err error) {
	s.Writes = true
	if !strings.HasPrefix(s.Text, "#!") {
		return s.Text, nil
	}
	line, rest, found := strings.Cut(s.Text, "\n")
	if !found {
		return "", &Error{"ERR Invalid script shebang"}
	}
	words := strings.Fields(line)
	if words[0] != "#!lua" {
		return "", &Error{"ERR Unexpected engine in script shebang: " + words[0]}
	}
	for _, word := range words[1:] {
		flags, ok := strings.CutPrefix(word, "flags=")
		if !ok {
			return "", &Error{"ERR Unknown lua shebang option: " + word}
		}
		for flag := range strings.SplitSeq(flags, ",") {
			if !strings.Contains(knownFlags, " "+flag+" ") {
				return "", &Error{"ERR Unexpected flag in script shebang: " + flag}
			}
			s.Writes = s.Writes && flag != "no-writes"
		}
	}
	s.Flagged = true
	return "\n" + rest, nil // errors have the right line
}

func compile(text string) (*lua.FunctionProto, error) {
	if len(text) > ScriptBytesMax {
		return nil, fmt.Errorf("a script of %d bytes is over the limit of %d", len(text), ScriptBytesMax)
	}
	chunk, err := parse.Parse(strings.NewReader(hideGoto(text)), chunkName)
	if err != nil {
		return nil, errors.New(restoreGoto(syntaxError(err).Error()))
	}
	b := bounder{constants: make(map[string]bool)}
	if !b.bound(reflect.ValueOf(&chunk).Elem(), 0) {
		return nil, errors.New(chunkName + ": chunk has too many syntax levels")
	}
	if b.comparisons > comparisonsMax {
		return nil, errors.New(chunkName + ": chunk has too many constants: pass them as arguments")
	}
	if b.functions > functionsMax {
		return nil, errors.New(chunkName + ": chunk has too many functions")
	}
	proto, err := lua.Compile(chunk, chunkName)
	if err != nil {
		return nil, syntaxError(err)
	}
	shrink(proto)
	return proto, nil
}

// functionsMax bounds the functions of a script. The compiler takes 17 KiB for each, however short it is.
const functionsMax = 1000

// shrink frees the spare capacity that the compiler has left in a function and in those inside it.
func shrink(p *lua.FunctionProto) {
	p.Code, p.DbgSourcePositions, p.DbgCalls = exact(p.Code), exact(p.DbgSourcePositions), exact(p.DbgCalls)
	p.Constants, p.FunctionPrototypes = exact(p.Constants), exact(p.FunctionPrototypes)
	p.DbgLocals, p.DbgUpvalues = exact(p.DbgLocals), exact(p.DbgUpvalues)
	for _, inner := range p.FunctionPrototypes {
		shrink(inner)
	}
}

// exact returns a copy. Unlike that of slices.Clone, an empty one does not keep the original in memory.
func exact[T any](list []T) []T { return append([]T(nil), list...) }

// syntaxError words an error as Lua does.
func syntaxError(err error) error {
	if e, ok := errors.AsType[*parse.Error](err); ok {
		near := e.Token
		if near == "" {
			near = "<eof>"
		}
		message := strings.Replace(e.Message, "syntax error", "unexpected symbol", 1)
		return fmt.Errorf("%s:%d: %s near '%s'", chunkName, max(e.Pos.Line, 1), message, near)
	}
	return errors.New(oneLine(err.Error()))
}

// Names of the global functions that replace parts of the language. No script can have a variable of
// these names.
const (
	concatName = ".." // for a..b
	indexName  = "[]" // checks the key in t[key] = value
	lengthName = "#"  // for #a
	numberName = "()" // converts the bounds of a loop, which may be texts
)

var exprType = reflect.TypeFor[ast.Expr]()

// comparisonsMax bounds the work of the compiler, which compares each constant with all others before it: about
// a tenth of a second, or 5,800 different ones.
const comparisonsMax = 16 << 20

// bounder walks the syntax tree of one script.
type bounder struct {
	constants   map[string]bool
	comparisons int
	functions   int
}

// count counts a node that may become a constant.
func (b *bounder) count(node any) {
	switch node := node.(type) {
	case *ast.NumberExpr:
		b.constants[node.Value] = true
	case *ast.StringExpr:
		b.constants[node.Value] = true
	case *ast.IdentExpr:
		b.constants[node.Value] = true
	case *ast.FuncCallExpr:
		b.constants[node.Method] = true
	default:
		return
	}
	b.comparisons += len(b.constants)
}

// bound replaces what could take any amount of memory below a node. It returns false if nodes are
// nested too deeply.
func (b *bounder) bound(v reflect.Value, depth int) bool {
	if depth > nestingMax {
		return false
	}
	switch v.Kind() {
	case reflect.String:
		v.SetString(restoreGoto(v.String()))
	case reflect.Slice:
		for i := range v.Len() {
			if !b.bound(v.Index(i), depth) {
				return false
			}
		}
	case reflect.Interface, reflect.Pointer:
		if v.IsNil() {
			return true
		}
		switch node := v.Interface().(type) {
		case *ast.StringConcatOpExpr:
			if v.Type() == exprType {
				v.Set(reflect.ValueOf(concatCall(node)))
			}
		case *ast.UnaryLenOpExpr:
			if v.Type() == exprType {
				v.Set(reflect.ValueOf(callOf(lengthName, node, []ast.Expr{node.Expr})))
			}
		case *ast.AssignStmt:
			for _, target := range node.Lhs {
				if element, ok := target.(*ast.AttrGetExpr); ok {
					element.Key = checkedIndex(element.Key)
				}
			}
		case *ast.Field:
			node.Key = checkedIndex(node.Key)
		case *ast.NumberForStmt:
			for _, bound := range []*ast.Expr{&node.Init, &node.Limit, &node.Step} {
				if _, isNumber := (*bound).(*ast.NumberExpr); *bound != nil && !isNumber {
					*bound = callOf(numberName, *bound, []ast.Expr{*bound})
				}
			}
		case *ast.NumberExpr: // the interpreter takes 010 for 8
			if n, ok := parseNumber(node.Value, 10); ok {
				node.Value = strconv.FormatFloat(n, 'g', -1, 64)
			}
		}
		if v.Kind() == reflect.Pointer {
			return b.boundNode(v, depth)
		}
		ok := b.bound(v.Elem(), depth+1)
		if t, isTable := v.Interface().(*ast.TableExpr); isTable && v.Type() == exprType {
			v.Set(reflect.ValueOf(b.longTable(t)))
		}
		return ok
	case reflect.Struct:
		for i := range v.NumField() {
			if v.Type().Field(i).IsExported() && !b.bound(v.Field(i), depth) {
				return false
			}
		}
	}
	return true
}

// boundNode is bound for a pointer to a node. It is called once for each node.
func (b *bounder) boundNode(v reflect.Value, depth int) bool {
	node := v.Interface()
	b.count(node)
	if _, ok := node.(*ast.FunctionExpr); ok {
		b.functions++
	}
	before := b.functions
	ok := b.bound(v.Elem(), depth+1)
	workAround(node) // last, since nodes below may have become calls
	if beginLoop(node, b.functions > before) {
		b.functions++
	}
	return ok
}

// concatCall returns the call that replaces a..b..c.
func concatCall(concat *ast.StringConcatOpExpr) ast.Expr {
	var args []ast.Expr
	var last ast.Expr = concat
	for next, ok := concat, true; ok; next, ok = last.(*ast.StringConcatOpExpr) {
		args, last = append(args, next.Lhs), next.Rhs
	}
	return callOf(concatName, concat, append(args, last))
}

// checkedIndex returns the expression that replaces the key of a written element.
func checkedIndex(key ast.Expr) ast.Expr {
	if _, isName := key.(*ast.StringExpr); key == nil || isName {
		return key
	}
	return callOf(indexName, key, []ast.Expr{key})
}

// callOf is callWith for arguments that have one value each.
func callOf(function string, at ast.PositionHolder, args []ast.Expr) ast.Expr {
	keepFirstValue(args[len(args)-1])
	return callWith(function, at, args)
}

// keepFirstValue puts an expression in parentheses.
func keepFirstValue(e ast.Expr) {
	switch e := e.(type) {
	case *ast.FuncCallExpr:
		e.AdjustRet = true
	case *ast.Comma3Expr:
		e.AdjustRet = true
	}
}

// callWith returns the call of a global function in the place of a node.
func callWith(function string, at ast.PositionHolder, args []ast.Expr) *ast.FuncCallExpr {
	name := &ast.IdentExpr{Value: function}
	call := &ast.FuncCallExpr{Func: name, Args: args}
	for _, node := range []ast.PositionHolder{name, call} {
		node.SetLine(at.Line())
		node.SetLastLine(at.LastLine())
	}
	return call
}

const (
	// cacheBytesMax bounds the text of the scripts that are kept.
	cacheBytesMax = 4 << 20
	// compiledRatio is how much more memory than its text a compiled script takes, at most.
	compiledRatio = 100
)

// cache keeps compiled scripts by their SHA.
type cache struct {
	mu      sync.Mutex // guards the fields below
	scripts map[string]*Script
	// byText has the same scripts. A lookup there is many times faster than the SHA of a text.
	byText map[string]*Script
	bytes  int
}

// compiled is the scripts of this process. It is only a cache: clients send a script again that is
// not in it.
var compiled = cache{scripts: make(map[string]*Script), byText: make(map[string]*Script)}

// Find returns a script that was compiled before.
func Find(sha string) (*Script, bool) {
	compiled.mu.Lock()
	defer compiled.mu.Unlock()
	s, ok := compiled.scripts[strings.ToLower(sha)]
	return s, ok
}

// FindText is Find for the text of a script.
func FindText(text []byte) (*Script, bool) {
	compiled.mu.Lock()
	defer compiled.mu.Unlock()
	s, ok := compiled.byText[string(text)]
	return s, ok
}

// Count returns the number of scripts that Find knows.
func Count() int {
	compiled.mu.Lock()
	defer compiled.mu.Unlock()
	return len(compiled.scripts)
}

// Flush forgets all scripts.
func Flush() {
	compiled.mu.Lock()
	defer compiled.mu.Unlock()
	clear(compiled.scripts)
	clear(compiled.byText)
	compiled.bytes = 0
}

// add keeps a script, and forgets any others if there are too many.
func (c *cache) add(s *Script) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, ok := c.scripts[s.SHA]; ok {
		return
	}
	for sha, other := range c.scripts {
		if c.bytes+scriptBytes(s) <= cacheBytesMax {
			break
		}
		delete(c.scripts, sha)
		delete(c.byText, other.Text)
		c.bytes -= scriptBytes(other)
	}
	c.scripts[s.SHA] = s
	c.byText[s.Text] = s
	c.bytes += scriptBytes(s)
}

// scriptBytes is the size of a script in the cache. The shortest one costs as much as one of 200
// bytes.
func scriptBytes(s *Script) int { return len(s.Text) + 200 }
