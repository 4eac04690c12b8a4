package e2e

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/examples/flags"
	"github.com/quorate/quorate/examples/guide/queue"
	"github.com/quorate/quorate/examples/guide/queue/office"
	"github.com/quorate/quorate/examples/jobs"
	"github.com/quorate/quorate/examples/ledger"
	"github.com/quorate/quorate/examples/platform"
	"github.com/quorate/quorate/httpapi"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/internal/test/procs"
	"github.com/quorate/quorate/internal/test/routetable"
)

// lintOpenAPI checks documents with the recommended rules of Redocly.
func lintOpenAPI(t *testing.T, documents map[string][]byte) {
	if !hasNodeModules(t) {
		t.SkipNow()
	}
	t.Setenv("REDOCLY_TELEMETRY", "off")
	t.Setenv("REDOCLY_SUPPRESS_UPDATE_NOTICE", "true")
	dir, args := t.TempDir(), []string{filepath.Join(nodeModules, "@redocly/cli/bin/cli.js"), "lint", "--extends=recommended", "--format=stylish"}
	for name, document := range documents {
		name = strings.ReplaceAll(name, "/", "_") + ".json"
		if err := os.WriteFile(filepath.Join(dir, name), document, 0o600); err != nil {
			t.Fatal(err)
		}
		args = append(args, name)
	}
	mustRun(t, dir, "node", args...)
}

func TestOpenAPI_Linter_Examples(t *testing.T) {
	page := httptest.NewRecorder()
	office.Routes(inmem.New(queue.Service)).ServeHTTP(page, httptest.NewRequest(http.MethodGet, "/openapi.json", nil))
	documents := map[string][]byte{
		"office": page.Body.Bytes(), "flags": httpapi.OpenAPI(flags.Service), "jobs": httpapi.OpenAPI(jobs.Service),
		"ledger": httpapi.OpenAPI(ledger.Service), "platform": httpapi.OpenAPI(platform.Service),
	}
	programs := map[string]string{"quorate": binary}
	found, err := output(t, "../examples", "git", "grep", "-l", "-F", "cli.Main(", "--", "*main.go")
	if err != nil {
		t.Fatal(err)
	}
	for file := range strings.FieldsSeq(found) {
		programs[file] = procs.MustBuild(t, filepath.Join("../examples", filepath.Dir(file)), ".")
	}
	for name, program := range programs {
		document, err := output(t, t.TempDir(), program, "openapi")
		if err != nil {
			t.Fatal(err)
		}
		documents[name] = []byte(document)
	}
	lintOpenAPI(t, documents)
}

func TestOpenAPI_Linter_UnusualRoutes(t *testing.T) {
	db := inmem.New(quorate.Define("unusual", routetable.Warehouse, jobNumbers, quorate.Write[Job]("SUBMIT", ""), quorate.Read[Ping]("PING", "")))
	routes := httpapi.NewRoutes(http.NewServeMux(), db)
	none := routes.OpenAPI()
	httpapi.Handle[routetable.Restock](routes, "POST /items/{item}/{note}", nil)
	httpapi.Handle[routetable.Restock](routes, "PUT /items/{note}/{item}", nil)
	httpapi.Handle[routetable.Inspect](routes, "GET /it%65ms/{padding}/{item...}", nil)
	httpapi.Handle[Job](routes, "DELETE /items/{größe}/{name}", nil, "{größe}")
	httpapi.Handle[Job](routes, "POST /jobs/{größe}", nil, "{größe}")
	httpapi.Handle[Job](routes, "POST /jobs/{name...}", nil)
	httpapi.Handle[Ping](routes, "GET /%7Bbraces%7D/a b?c#d/über", nil)
	httpapi.Handle[Ping](routes, "POST /{$}", nil)
	anyone := func(*http.Request) (string, []quorate.Bound[string], error) { return "", nil, nil }
	httpapi.HandleWatch(routes, "GET /feeds/{after}", routetable.Stock, 0, anyone)
	httpapi.HandleWatch(routes, "GET /feed", routetable.Stock, quorate.FromNow, nil)
	lintOpenAPI(t, map[string][]byte{"none": none, "unusual": routes.OpenAPI()})
}
