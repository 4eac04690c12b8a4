package httpapi

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/internal/types/jsonschema"
)

const openAPIPath = "/v1/openapi.json"

// object is a JSON object as alternating names and values.
type object = jsonschema.Schema

// OpenAPI returns an OpenAPI 3.1 document, in JSON, that describes the operations of a service as a Server serves
// them. Its version is a hash of the rest of the document, so it changes with the names, types and descriptions.
//
// The document is meant for code generators, and leaves out three rare forms of a value: a Go string that is not
// UTF-8, a float that is not finite, and a constant without a name. GET /v1/operations has the exact schemas.
//
// The document describes authentication, and names no license, since the service may be yours. Its servers are the node that
// served it, and a URL with the variables scheme and address. Each operation lists its statuses from 400 to 499, including those of
// RegisterStatus, and all errors have the schema Error. A route in Config.Routes that matches GET /v1/openapi.json is served instead.
//
// A quorate.Page[string, Job] is named PageOfStringJobOutput. A type whose name is not in Latin letters is named by its code points,
// as in U8BA2U5355Input. A field keeps its JSON name, and has the code points in x-go-name if its script has no case. Numbers have the
// format int32, int64 or double. A uint64 is an int64 with the minimum 0, and stays uint64 in a generated Go client.
func OpenAPI(service *quorate.Service) []byte {
	doc := newDocument()
	operations := service.Operations()
	for i := range operations {
		op := &operations[i]
		doc.addRoute(http.MethodPost, pathOf(op), doc.describeOperation(op, nil, doc.requestBody(op, true)))
	}
	return documentText(service.Name(), apiDescription, object{
		"servers", servers(),
		"paths", doc.paths,
		"security", []any{object{}, object{"token", []any{}}, object{"password", []any{}}},
		"components", append(doc.components(), "securitySchemes", object{
			"token", object{"type", "http", "scheme", "bearer", "description", "The token of a user. A cluster without users needs no login."},
			"password", object{"type", "http", "scheme", "basic", "description", "The name and the password of a user."},
		}),
	})
}

// document is an OpenAPI document that is being written.
type document struct {
	schemas  jsonschema.Components
	refusals []clientError
	// failures has the responses for errors, by name.
	failures object
	paths    object
	// ids has the results of newID.
	ids map[string]bool
}

func newDocument() *document {
	doc := &document{refusals: clientErrors(), ids: make(map[string]bool)}
	doc.failures = errorResponses(doc.refusals, doc.schemas.Add("Error", errorSchema()))
	return doc
}

// newID returns an identifier for a name, which no other route has.
func (doc *document) newID(name string) string {
	id := jsonschema.Identifier(name)
	for number := 2; doc.ids[id]; number++ { // A.B and A_B
		id = jsonschema.Identifier(name) + strconv.Itoa(number)
	}
	doc.ids[id] = true
	return id
}

// addRoute adds an operation object.
func (doc *document) addRoute(method, path string, operation object) {
	method = strings.ToLower(method)
	for i := 0; i < len(doc.paths); i += 2 {
		if doc.paths[i] == path {
			doc.paths[i+1] = append(doc.paths[i+1].(object), method, operation)
			return
		}
	}
	doc.paths = append(doc.paths, path, object{method, operation})
}

// components returns what the routes refer to.
func (doc *document) components() object {
	return object{"schemas", doc.schemas.Schemas, "parameters", parameters(), "responses", doc.failures}
}

// documentText returns a document, of which api has all but the first members.
func documentText(title, description string, api object) []byte {
	hash := sha256.Sum256(api.JSON())
	info := object{"title", title, "version", fmt.Sprintf("%x", hash[:6]), "description", description}
	var text bytes.Buffer
	if err := json.Indent(&text, append(object{"openapi", "3.1.0", "info", info}, api...).JSON(), "", "  "); err != nil {
		panic(fmt.Errorf("write the OpenAPI document: %w", err))
	}
	return append(text.Bytes(), '\n')
}

const apiDescription = "Every node of the cluster accepts every operation. To apply a command exactly once, send it with a new " +
	idHeader + ", and repeat it with the same key on the next node after status 503 or a broken connection."

// servers begins with the server that OpenAPI assumes by default. The second is for a document in a file.
func servers() []any {
	return []any{
		object{"url", "/", "description", "The node that served this document."},
		object{"url", "{scheme}://{address}", "description", "Any node of the cluster.", "variables", object{
			"scheme", object{"default", "http", "enum", []string{"http", "https"}},
			"address", object{"default", "127.0.0.1:7300", "description", "The host and port of the HTTP API, and its path prefix if it has one."},
		}},
	}
}

// requestBody returns the member of an operation object that describes its body.
func (doc *document) requestBody(op *quorate.Operation, required bool) object {
	schema := doc.schemas.Arguments(op.Name(), bridge.Operation(op).Signature())
	return object{"requestBody", object{"required", required, "content", jsonContent(schema)}}
}

// describeOperation returns the operation object of a route. parameters has its arguments in the path and the query. body is the
// result of requestBody, or nil.
func (doc *document) describeOperation(op *quorate.Operation, parameters []any, body object) object {
	id, schemas, signature := doc.newID(op.Name()), &doc.schemas, bridge.Operation(op).Signature()
	fields := object{
		"value", schemas.Result(signature),
		"revision", object{"type", "integer", "format", "int64", "description", "The revision of the command, or of the last command that the query saw."},
	}
	kind, parameter := "commands", "IdempotencyKey"
	if !op.Writes() {
		kind, parameter = "queries", "Stale"
		fields = append(fields, "age", object{"type", "string", "description", "With the parameter stale: how old the state may be, such as 12ms."})
	}
	reply := schemas.Add(id+"Reply", object{"type", "object", "properties", fields, "required", []string{"value", "revision"}})
	for _, name := range []string{parameter, "Timeout", "Wait", "Traceparent"} {
		parameters = append(parameters, reference("parameters", name))
	}
	head := object{
		"operationId", strings.ToLower(id[:1]) + id[1:],
		"tags", []string{kind},
		"summary", cmp.Or(op.Doc(), op.Name()),
		"parameters", parameters,
	}
	success := object{"description", "The result.", "content", jsonContent(reply)}
	return slices.Concat(head, body, object{"responses", doc.responses(success, op.Writes())})
}

// responses returns the responses of a route.
func (doc *document) responses(success object, isCommand bool) object {
	responses := object{"200", success}
	for _, e := range doc.refusals {
		if isCommand || !e.commandsOnly {
			responses = append(responses, strconv.Itoa(e.status), reference("responses", e.name))
		}
	}
	return append(responses, "default", reference("responses", "Failure"))
}

func reference(kind, name string) object { return object{"$ref", "#/components/" + kind + "/" + name} }

func jsonContent(schema object) object { return object{"application/json", object{"schema", schema}} }

func textParameter(name, in, description string, limits ...any) object {
	return object{"name", name, "in", in, "description", description, "schema", append(object{"type", "string"}, limits...)}
}

func parameters() object {
	text := textParameter
	return object{
		"IdempotencyKey", text(idHeader, "header", "Requests with the same key take effect once, and all get the first answer.",
			"minLength", 1, "maxLength", quorate.CallIDBytesMax),
		"Timeout", text(timeoutHeader, "header",
			fmt.Sprintf("Time limit for the call: a duration from %v to %v, such as 500ms (default: %v).", timeoutMin, timeoutMax, timeoutDefault)),
		"Wait", text(waitHeader, "header",
			fmt.Sprintf("How long the call waits while its operation is blocked: a duration of up to %v, such as 30s. The timeout is added to it.", quorate.WaitMax)),
		"Traceparent", text("Traceparent", "header", "A W3C trace context. It reaches the operation, and the log of a slow call."),
		"Stale", text(staleParameter, "query",
			"Maximum staleness of the state: a duration such as 500ms. Without it the query is linearizable."),
	}
}

// clientError is a response with a status from 400 to 499.
type clientError struct {
	status            int
	name, description string
	commandsOnly      bool
}

// builtInClientErrors is sorted by status.
var builtInClientErrors = []clientError{
	{http.StatusBadRequest, "BadRequest", "`invalid`: the body, a header or a parameter is invalid.", false},
	{http.StatusUnauthorized, "Unauthorized", "`unauthenticated`: the login is missing or wrong.", false},
	{http.StatusForbidden, "Forbidden", "`forbidden`: the user lacks a right. `foreign_origin`: the origin or the host of the request is not allowed.", false},
	{http.StatusNotFound, "NotFound", "`not_found`: what the arguments name does not exist. `unknown_operation`: the node lacks the operation.", false},
	{http.StatusConflict, "Conflict", "`conflict`, or any other code with which the operation refuses the call.", false},
	{http.StatusRequestEntityTooLarge, "TooLarge", "`too_large`: the call or its result is over a limit.", false},
	{http.StatusUnprocessableEntity, "KeyReused", "`id_reused`: the " + idHeader + " was used for a different call.", true},
}

// clientErrors returns the responses from 400 to 499 that a call can get, including those of RegisterStatus.
func clientErrors() []clientError {
	list := slices.Clone(builtInClientErrors)
	for _, code := range ownCodes() {
		status := statusOfCode(code)
		i, found := slices.BinarySearchFunc(list, status, func(e clientError, status int) int { return e.status - status })
		if !found {
			list = slices.Insert(list, i, clientError{status: status, name: strings.ReplaceAll(http.StatusText(status), " ", "")})
		}
		list[i].description = strings.TrimSpace(fmt.Sprintf("%s `%s`: the operation refuses the call.", list[i].description, code))
		list[i].commandsOnly = false
	}
	return list
}

// errorResponses returns the responses that all operations share, by name.
func errorResponses(refusals []clientError, schema object) object {
	header := func(description string) object {
		return object{"description", description, "schema", object{"type", "string"}}
	}
	var responses object
	for _, e := range refusals {
		response := object{"description", e.description, "content", jsonContent(schema)}
		if e.status == http.StatusUnauthorized {
			response = append(response, "headers", object{"WWW-Authenticate", header("How to log in.")})
		}
		responses = append(responses, e.name, response)
	}
	return append(responses, "Failure", object{
		"description", errorStatuses(),
		"headers", object{"Retry-After", header("With the code overloaded: the seconds to wait.")},
		"content", jsonContent(schema),
	})
}

// errorStatuses returns the status of each code, as Markdown.
func errorStatuses() string {
	text := "An error. Its status depends on its code:\n\n"
	for _, code := range append([]quorate.Code{
		quorate.CodeInvalid, quorate.CodeUnauthenticated, quorate.CodeForbidden, quorate.CodeNotFound, quorate.CodeUnknownOperation,
		quorate.CodeTooLarge, quorate.CodeIDReused, quorate.CodeInternal, quorate.CodePanicked, quorate.CodeTooSlow,
		quorate.CodeUnavailable, quorate.CodeOverloaded, quorate.CodeTooStale,
	}, ownCodes()...) {
		text += fmt.Sprintf("- %d `%s`\n", statusOfCode(code), code)
	}
	return text + fmt.Sprintf("- %d `%s`\n", http.StatusForbidden, crossOrigin) +
		"- 409 every other code, including those of the service\n\n" +
		"After 503 a retry is safe. A command without an " + idHeader + " whose outcome is unknown has 504 instead."
}

func errorSchema() object {
	text := func(description string) object { return object{"type", "string", "description", description} }
	return object{
		"type", "object",
		"properties", object{
			"error", text("The message."),
			"code", text("A code of Quorate, such as conflict, or of the service."),
			"field", text("The invalid field of the body, such as then[0].inc.key."),
			"outcome", append(text("Whether the command may have taken effect."), "enum", []string{retry.Outcome(false), retry.Outcome(true)}),
			"value", object{"description", "Details from the operation, such as the current value for the code conflict."},
		},
		"required", []string{"error", "code"},
	}
}

// serveOpenAPI serves GET /v1/openapi.json.
func (s *Server) serveOpenAPI(w http.ResponseWriter, _ *http.Request) {
	send(w, http.StatusOK, s.openAPI())
}
