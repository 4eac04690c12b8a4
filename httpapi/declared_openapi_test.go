package httpapi_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/httpapi"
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
