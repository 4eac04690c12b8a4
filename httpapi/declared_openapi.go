package httpapi

import (
	"reflect"
	"slices"
	"strings"
	"unicode"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/types/jsonschema"
)

// describedRoute is a declared route in the OpenAPI document.
type describedRoute interface {
	location() location
	// describe returns its operation object, in which its wildcards have other names.
	describe(doc *document, names []string) object
}

// OpenAPI returns an OpenAPI 3.1 document, in JSON, that describes exactly the routes which have been declared, without
// the fields that the application sets. Its server is "/" and it names no login, since those belong to the application. In all
// else it is like the function OpenAPI.
//
// OpenAPI has one path for patterns that differ only in the names of their wildcards, so the first such route names the parameters.
// Its parameters match one segment each, so a route that ends in {rest...} is left out beside one that ends in {name} instead.
func (routes *Routes) OpenAPI() []byte {
	routes.mu.Lock()
	defer routes.mu.Unlock()
	doc := newDocument()
	namesByTemplate := make(map[string][]string)
	for _, route := range routes.declared {
		at := route.location()
		if routes.isShadowed(at) {
			continue
		}
		names, known := namesByTemplate[at.template]
		if !known {
			names = parameterNames(at.wildcards)
			namesByTemplate[at.template] = names
		}
		path := at.template
		for _, name := range names {
			path = strings.Replace(path, anyWildcard, "{"+name+"}", 1)
		}
		doc.addRoute(at.method, path, route.describe(doc, names))
	}
	// The server and the empty security are the defaults of OpenAPI. Linters want to see them.
	api := object{"servers", []any{object{"url", "/"}}, "paths", doc.paths, "security", []any{}, "components", doc.components()}
	return documentText(routes.server.config.Service.Name(), declaredDescription, api)
}

// isShadowed reports whether another route gets all requests that OpenAPI can describe for a location. The caller holds mu.
func (routes *Routes) isShadowed(at location) bool {
	return at.takesRest && slices.ContainsFunc(routes.declared, func(route describedRoute) bool {
		other := route.location()
		return !other.takesRest && other.method == at.method && other.template == at.template
	})
}

// parameterNames returns a distinct name for each wildcard. Tools for OpenAPI find only ASCII names in a path.
func parameterNames(wildcards []string) []string {
	names := slices.Clone(wildcards)
	for i, name := range names {
		if strings.ContainsFunc(name, func(r rune) bool { return r > unicode.MaxASCII }) {
			name = jsonschema.Identifier(name)
			for slices.Contains(names, name) {
				name += "_"
			}
			names[i] = name
		}
	}
	return names
}

const declaredDescription = "To apply a command exactly once, send it with a new UUID as its " + idHeader +
	", and repeat it with the same key after status 503 or a broken connection."

func (d *declaredCall) describe(doc *document, names []string) object {
	parameters := pathParameters(d.at, names, doc.schemas.Parameters(d.codec.Path, "path"))
	if !d.at.hasBody() {
		for _, parameter := range doc.schemas.Parameters(d.codec.StructCodec, "query") {
			parameters = append(parameters, parameter)
		}
	}
	var body object
	if d.takesBody() {
		body = doc.requestBody(d.inJSON, d.needsBody)
	}
	return doc.describeOperation(d.inJSON, parameters, body)
}

// pathParameters returns the parameter of each wildcard, under its name in names. A wildcard that is not among the fields is a string.
func pathParameters(at location, names []string, fields []object) (parameters []any) {
	for i, wildcard := range at.wildcards {
		var schema any = object{"type", "string"}
		if f := slices.IndexFunc(fields, func(field object) bool { return field.Keyword("name") == wildcard }); f >= 0 {
			schema = fields[f].Keyword("schema")
		}
		parameters = append(parameters, object{"name", names[i], "in", "path", "required", true, "schema", schema})
	}
	return parameters
}

func (d *declaredWatch) describe(doc *document, names []string) object {
	id := doc.newID("watch." + d.table.Name())
	flag := func(description string) object { return object{"type", "boolean", "description", description} }
	change := doc.schemas.Add(id+"Change", object{"type", "object", "properties", object{
		"key", doc.schemas.Shown(d.key, false),
		"row", doc.schemas.Shown(d.row, true),
		"deleted", flag("The row was deleted or has expired, and is null."),
		"expired", flag("The row has expired."),
	}, "required", []string{"key", "row"}})
	changes := doc.schemas.Add(id+"Changes", object{"type", "object", "properties", object{
		"revision", object{"type", "integer", "format", "int64", "description", "Where to resume; 0 until the last page of a listing."},
		"reset", flag("The first page of a listing of all rows: discard all earlier rows."),
		"rows", object{"type", "array", "items", change},
	}, "required", []string{"revision", "rows"}})
	success := object{
		"description", "A stream of objects, one in each line or event. An error may be the last of them.",
		"content", object{"application/x-ndjson", object{"schema", changes}, eventStream, object{"schema", changes}},
	}
	return object{
		"operationId", strings.ToLower(id[:1]) + id[1:],
		"tags", []string{"watches"},
		"summary", "Follow the changes of " + d.table.Name() + ".",
		"parameters", append(pathParameters(d.at, names, nil), d.parameters()...),
		"responses", doc.responses(success, false),
	}
}

// parameters returns the parameters that readWatch reads.
func (d *declaredWatch) parameters() []any {
	after := "The revision after which to begin, or now. With 0, all rows are listed first."
	if d.after == quorate.FromNow {
		after += " (default: now)"
	}
	parameters := []any{
		textParameter("after", "query", after),
		object{"name", "follow", "in", "query", "description", "If false, the response ends once it has caught up.", "schema", object{"type", "boolean"}},
		textParameter(lastEventID, "header", "Replaces the parameter after."),
	}
	if kind := d.key.Kind(); kind == reflect.String || kind == reflect.Slice && d.key.Elem().Kind() == reflect.Uint8 {
		parameters = append(parameters, textParameter("prefix", "query", "Only the keys that begin with this text."))
	}
	return parameters
}
