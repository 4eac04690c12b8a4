package lint_test

import (
	"bytes"
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"
)

var servesHTTP = regexp.MustCompile(`http\.Server\{|http\.Serve\(|ListenAndServe`)

// People copy examples, and the manual's listings are parts of them.
func TestExamples_WebServers_CheckTheHost(t *testing.T) {
	tree, servers := os.DirFS(root), 0
	err := fs.WalkDir(tree, "examples", func(name string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") {
			return err
		}
		source, err := fs.ReadFile(tree, name)
		count := len(servesHTTP.FindAll(source, -1))
		if bytes.Count(source, []byte("httpapi.CheckHost(")) < count {
			t.Errorf("%s serves HTTP without httpapi.CheckHost", name)
		}
		servers += count
		return err
	})
	if err != nil || servers == 0 {
		t.Errorf("found %d servers, %v", servers, err)
	}
}
