package cli

import (
	"encoding/json"
	"go/ast"
	"go/parser"
	"go/token"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/httpapi"
	"github.com/quorate/quorate/internal/resp"
	"github.com/quorate/quorate/respapi"
)

func readPage(t *testing.T, name string) string {
	t.Helper()
	page, err := os.ReadFile(filepath.Join("..", "docs", name))
	if err != nil {
		t.Fatal(err)
	}
	return string(page)
}

func getJSON(t *testing.T, url string, into any) {
	t.Helper()
	response, err := http.Get(url)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if err := json.NewDecoder(response.Body).Decode(into); err != nil {
		t.Fatal(err)
	}
}

func TestManual_HTTP(t *testing.T) {
	addr, _ := startDev(t)
	// The error for an unknown route lists the routes that exist.
	var refusal struct{ Error string }
	getJSON(t, "http://"+addr+"/nothing", &refusal)
	routes := regexp.MustCompile(`(GET|POST) /[^\s,;]+`).FindAllString(refusal.Error, -1)
	if !slices.Contains(routes, "GET /metrics") {
		t.Fatalf("found no list of routes in %q", refusal.Error)
	}
	page := readPage(t, "reference/http.md")
	for _, route := range routes {
		if !strings.Contains(page, "`"+route+"`") {
			t.Errorf("docs/reference/http.md lacks the route %s", route)
		}
	}
}

// codesIn returns the error codes that the Go files in a folder declare as constants.
func codesIn(t *testing.T, folder string) (codes []quorate.Code) {
	t.Helper()
	names, _ := filepath.Glob(filepath.Join(folder, "*.go"))
	for _, name := range names {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		ast.Inspect(file, func(n ast.Node) bool {
			spec, ok := n.(*ast.ValueSpec)
			if !ok || len(spec.Values) != 1 || !isCodeType(spec.Type) {
				return true
			}
			if literal, ok := spec.Values[0].(*ast.BasicLit); ok {
				codes = append(codes, quorate.Code(strings.Trim(literal.Value, `"`)))
			}
			return true
		})
	}
	if len(codes) == 0 {
		t.Fatalf("found no error codes in %s", folder)
	}
	return codes
}

func isCodeType(e ast.Expr) bool {
	if selector, ok := e.(*ast.SelectorExpr); ok {
		e = selector.Sel
	}
	name, ok := e.(*ast.Ident)
	return ok && name.Name == "Code"
}

func TestManual_Errors(t *testing.T) {
	page := readPage(t, "reference/errors.md")
	for _, code := range codesIn(t, "..") {
		row := regexp.MustCompile("(?m)^\\| `" + string(code) + "` \\|[^|]+\\| (\\d+) \\| (\\d+) \\| (.*) \\|$").FindStringSubmatch(page)
		if row == nil {
			t.Errorf("docs/reference/errors.md has no row for the code %s", code)
			continue
		}
		err := &quorate.Error{Code: code, Message: "message"}
		prefix, _, _ := strings.Cut(strings.TrimPrefix(string(resp.Append(nil, 2, respapi.ErrorReply(err))), "-"), " ")
		prefix = "`" + prefix + "`"
		if code == quorate.CodeNotFound {
			prefix = "a nil reply"
		}
		want := []string{strconv.Itoa(httpapi.StatusOf(err)), strconv.Itoa(failure.ExitOf(failure.Problem{Code: code})), prefix}
		if !slices.Equal(row[1:], want) {
			t.Errorf("%s: docs/reference/errors.md says %q, want %q", code, row[1:], want)
		}
	}
	for _, code := range slices.Concat(codesIn(t, "."), codesIn(t, "../httpapi")) {
		if !strings.Contains(page, "| `"+string(code)+"` |") {
			t.Errorf("docs/reference/errors.md has no row for the code %s", code)
		}
	}
}
