package httpapi

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/types/jsonschema"
)

const operationsPath = "/v1/operations"

// schemaEdition is the version of JSON Schema.
const schemaEdition = "https://json-schema.org/draft/2020-12/schema"

// catalog is the response of GET /v1/operations.
type catalog struct {
	Service    string          `json:"service"`
	Schema     string          `json:"schema"`
	Operations []operationInfo `json:"operations"`
	Watches    []watchInfo     `json:"watches,omitempty"`
}

// watchInfo describes a table that clients can watch with GET.
type watchInfo struct {
	Name  string `json:"name"`
	Doc   string `json:"doc,omitempty"`
	Table string `json:"table"`
	Path  string `json:"path"`
}

// operationInfo describes one operation.
type operationInfo struct {
	Name   string `json:"name"`
	Doc    string `json:"doc,omitempty"`
	Writes bool   `json:"writes"`
	Method string `json:"method"`
	Path   string `json:"path"`
	// BuiltIn is true for the operations of the packages kv, redis and lease.
	BuiltIn bool `json:"built_in,omitempty"`
	// Arguments is the schema of the request body, with the fields in the order of the
	// arguments. Result describes the value in the response.
	Arguments json.RawMessage `json:"arguments"`
	Result    json.RawMessage `json:"result"`
}

// operations serves GET /v1/operations.
func (s *Server) operations(w http.ResponseWriter, r *http.Request) {
	if r.URL.RawQuery != "" {
		s.fail(w, nil, quorate.Errorf(quorate.CodeInvalid, "%s has no query parameters", operationsPath))
		return
	}
	send(w, http.StatusOK, s.catalog())
}

// newCatalog returns the catalog as JSON.
func newCatalog(service *quorate.Service) []byte {
	list := catalog{Service: service.Name(), Schema: schemaEdition}
	operations := service.Operations()
	for i := range operations {
		op := &operations[i]
		d := operationInfo{Name: op.Name(), Doc: op.Doc(), Writes: op.Writes(), Method: http.MethodPost, Path: pathOf(op), BuiltIn: isBuiltIn(op)}
		d.Arguments, d.Result = jsonschema.Of(bridge.Operation(op).Signature())
		list.Operations = append(list.Operations, d)
	}
	for _, op := range bridge.Watches(service) {
		list.Watches = append(list.Watches, watchInfo{Name: op.Name(), Doc: op.Doc(), Table: bridge.Operation(&op).Info().WatchedTable, Path: watchPath(&op)})
	}
	var body bytes.Buffer
	encoder := json.NewEncoder(&body)
	encoder.SetEscapeHTML(false) // docs are for people
	if err := encoder.Encode(list); err != nil {
		panic(fmt.Errorf("write the operations as JSON: %w", err))
	}
	return body.Bytes()
}

func isBuiltIn(op *quorate.Operation) bool { return bridge.Operation(op).BuiltIn() }

// pathOf returns the path of an operation.
func pathOf(op *quorate.Operation) string { return "/" + strings.ToLower(op.Name()) }
