package lint_test

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/test/testkit"
)

// globalState is the packages that register on http.DefaultServeMux or report into a global sink, each with the only
// packages that may import it in a node or a server. docs/build/embedding.md names these, and .ci/host observes their effects.
var globalState = map[string][]string{
	"expvar":                                 {"github.com/prometheus/client_golang/prometheus"},
	"net/http/pprof":                         nil,
	"golang.org/x/net/trace":                 nil,
	"github.com/armon/go-metrics":            {"github.com/hashicorp/go-metrics/compat"},
	"github.com/hashicorp/go-metrics":        nil,
	"github.com/hashicorp/go-metrics/compat": {"github.com/hashicorp/raft"},
}

func TestNode_TouchesOnlyTheDocumentedGlobals(t *testing.T) {
	testkit.Long(t)
	list := exec.Command("go", "list", "-deps", "-f", `{{.ImportPath}} {{join .Imports " "}}`, "./node", "./server")
	list.Dir = root
	list.Stderr = os.Stderr
	out, err := list.Output()
	if err != nil {
		t.Fatalf("go list -deps: %v", err)
	}
	importers := make(map[string][]string)
	for line := range strings.Lines(string(out)) {
		paths := strings.Fields(line)
		for _, imported := range paths[1:] {
			importers[imported] = append(importers[imported], paths[0])
		}
	}
	for global, want := range globalState {
		if got := importers[global]; !slices.Equal(got, want) {
			t.Errorf("%s is imported by %q, want %q", global, got, want)
		}
	}
}
