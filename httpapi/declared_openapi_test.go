package httpapi_test

import (
	"encoding/json"
	"encoding/json/jsontext"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/httpapi"
	"github.com/quorate/quorate/internal/test/seeds"
	"github.com/quorate/quorate/quoratetest"
)

func TestRoutes_OpenAPI_HasExactlyTheDeclaredRoutes(t *testing.T) {
	_, routes := newRoutes(quoratetest.NewLocal(t, shipping))
	httpapi.Handle(routes, "POST /{site}/texts/{text...}", asAnn[Sign], "Owner", "Place.Rights.Level", "{site}")
	httpapi.Handle(routes, "GET /shelves/{shelf}", asAnn[Find], "Tenant")
	httpapi.Handle(routes, "PUT /shelves/{shelf}", asAnn[Loose], "Tenant", "{shelf}")
	httpapi.Handle(routes, "POST /{$}", asAnn[Restock], "Item", "Amount", "Note", "Tags")
	httpapi.HandleWatch(routes, "GET /feed", parcels, quorate.FromNow, tenantsParcels)
	var document struct {
		Paths map[string]map[string]struct {
			RequestBody any
			Parameters  []struct {
				Name, In string
				Required bool
				Schema   struct{ Type string }
			}
		}
		Components struct {
			Schemas map[string]struct {
				Properties map[string]any
				Required   []string
			}
		}
	}
	text := routes.OpenAPI()
	if err := json.Unmarshal(text, &document); err != nil {
		t.Fatal(err)
	}
	var got []string
	for path, methods := range document.Paths {
		for method, operation := range methods {
			line := fmt.Sprintf("%s %s, body %t", method, path, operation.RequestBody != nil)
			for _, p := range operation.Parameters {
				if p.Name != "" {
					line += fmt.Sprintf(", %s in %s %s %t", p.Name, p.In, p.Schema.Type, p.Required)
				}
			}
			got = append(got, line)
		}
	}
	for name, schema := range document.Components.Schemas {
		if strings.HasSuffix(name, "Arguments") || strings.HasSuffix(name, "Input") || strings.HasSuffix(name, "Change") {
			got = append(got, fmt.Sprint(name, slices.Sorted(maps.Keys(schema.Properties)), schema.Required))
		}
	}
	slices.Sort(got)
	const want = `LooseArguments[text] []
SignArguments[place quota] [place]
SignedPlaceInput[folder rights] [folder]
WatchParcelsChange[deleted expired key row] [key row]
get /feed, body false, after in query string false, follow in query boolean false, Last-Event-ID in header string false
get /shelves/{shelf}, body false, shelf in path integer true, tags in query array false, within in query string false, limit in query integer false, after in query  false
post /, body false
post /{site}/texts/{text}, body true, site in path string true, text in path string true
put /shelves/{shelf}, body true, shelf in path string true`
	if got := strings.Join(got, "\n"); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	for _, absent := range []string{`"org"`, `"admin"`, `"level"`, `"secret"`, "Lease", "Txn", "securitySchemes"} {
		if strings.Contains(string(text), absent) {
			t.Errorf("the document has %s", absent)
		}
	}
}

// Whichever routes a mux accepts, each path of the document is unique without its names, and has exactly its parameters.
func TestRoutes_OpenAPI_PathsAreValid(t *testing.T) {
	db, random := quoratetest.NewLocal(t, warehouse), seeds.Random(t)
	segments := []string{"a", "%61", "%7Bb%7D", "c d?", "{item}", "{padding}", "{größe}", "{GrE}", "{item...}", "{$}"}
	validPath, wildcard := regexp.MustCompile(`^(/([\w%]*|\{\w+\}))+$`), regexp.MustCompile(`\{(\w+)\}`)
	for range 100 {
		_, routes := newRoutes(db)
		var patterns []string
		for range 12 {
			pattern, sets := []string{"GET ", "POST ", "DELETE "}[random.IntN(3)], []string(nil)
			for range 1 + random.IntN(2) {
				segment := segments[random.IntN(len(segments))]
				pattern += "/" + segment
				if segment[0] == '{' && segment != "{$}" {
					sets = append(sets, segment)
				}
			}
			func() {
				defer func() { _ = recover() }() // the mux refuses many of the patterns
				httpapi.Handle[Inspect](routes, pattern, nil, sets...)
				patterns = append(patterns, pattern)
			}()
		}
		var document struct {
			Paths map[string]map[string]struct {
				OperationID string
				Parameters  []struct{ Name, In string }
			}
		}
		if text := routes.OpenAPI(); !jsontext.Value(text).IsValid() || json.Unmarshal(text, &document) != nil {
			t.Fatalf("%q: the document has a name twice:\n%s", patterns, text)
		}
		seen := make(map[string]bool)
		isNew := func(name string) bool {
			defer func() { seen[name] = true }()
			return !seen[name]
		}
		for path, methods := range document.Paths {
			if !validPath.MatchString(path) || !isNew(wildcard.ReplaceAllString(strings.ReplaceAll(path, "%61", "a"), "{}")) {
				t.Errorf("%q: the path %s is invalid, or equal to another", patterns, path)
			}
			for method, operation := range methods {
				var parameters []string
				for _, p := range operation.Parameters {
					if p.In == "path" && isNew(method+path+p.Name) {
						parameters = append(parameters, "{"+p.Name+"}")
					}
				}
				if !slices.Equal(parameters, wildcard.FindAllString(path, -1)) || !isNew(operation.OperationID) {
					t.Errorf("%q: %s %s is %+v", patterns, method, path, operation)
				}
			}
		}
		if len(patterns) > 0 && len(document.Paths) == 0 {
			t.Errorf("%q: the document has no path", patterns)
		}
	}
}

func TestRoutes_OpenAPI_FirstRouteNamesTheParameters(t *testing.T) {
	_, routes := newRoutes(quoratetest.NewLocal(t, warehouse))
	httpapi.Handle[Restock](routes, "POST /{note}/{item}", nil)
	httpapi.Handle[Inspect](routes, "GET /{item}/{padding}", nil)
	var document struct {
		Paths map[string]map[string]struct {
			RequestBody struct{ Required *bool }
			Parameters  []struct {
				Name   string
				Schema struct{ Type string }
			}
		}
	}
	if err := json.Unmarshal(routes.OpenAPI(), &document); err != nil {
		t.Fatal(err)
	}
	methods := document.Paths["/{note}/{item}"]
	if got := fmt.Sprint(methods["get"].Parameters[:2], *methods["post"].RequestBody.Required); got != "[{note {string}} {item {integer}}] false" {
		t.Errorf("got %s", got)
	}
}
