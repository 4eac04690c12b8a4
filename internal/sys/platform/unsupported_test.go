package platform_test

import (
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"go/types"
	"strings"
	"testing"
)

// The compiler refuses a node for each processor that is 32-bit or big-endian, and says why.
func TestUnsupported_DoNotCompile(t *testing.T) {
	const name = "unsupported.go"
	for arch, want := range map[string]bool{
		"386": true, "arm": true, "mips": true, "mipsle": true, "mips64": true, "ppc64": true, "s390x": true,
		"amd64": false, "arm64": false, "loong64": false, "mips64le": false, "ppc64le": false, "riscv64": false,
	} {
		target := build.Context{GOOS: "linux", GOARCH: arch}
		if refused, err := target.MatchFile(".", name); err != nil || refused != want {
			t.Errorf("%s is refused: %v (%v)", arch, refused, err)
		}
	}
	files := token.NewFileSet()
	file, err := parser.ParseFile(files, name, nil, 0)
	if err == nil {
		_, err = new(types.Config).Check("platform", files, []*ast.File{file}, nil)
	}
	if err == nil || !strings.Contains(err.Error(), "needs a 64-bit little-endian CPU") {
		t.Errorf("the error of the compiler is %v", err)
	}
}
