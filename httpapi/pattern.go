package httpapi

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
)

// location is the pattern of a declared route.
type location struct {
	method string
	// template is the path in its canonical escaping, with {} for each wildcard. OpenAPI has one path for each template.
	template  string
	wildcards []string
	// takesRest is true if the last wildcard matches several segments.
	takesRest bool
}

// anyWildcard stands for a wildcard in a template. A literal segment has its braces escaped.
const anyWildcard = "{}"

// declarableMethods has the methods that OpenAPI can describe, and that can carry a call. GET also serves HEAD.
var declarableMethods = []string{http.MethodGet, http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete}

// parsePattern reads a pattern of http.ServeMux, which checks the rest of its syntax. It refuses the patterns that match
// more requests than the OpenAPI document could describe.
func parsePattern(pattern string) (location, error) {
	method, path, _ := strings.Cut(strings.Replace(pattern, "\t", " ", 1), " ")
	path = strings.TrimLeft(path, " \t")
	switch {
	case !slices.Contains(declarableMethods, method):
		return location{}, fmt.Errorf(`begin the pattern with one of the methods %v, as in "POST /tickets"`, declarableMethods)
	case !strings.HasPrefix(path, "/"):
		return location{}, errors.New("begin the path with a slash; for a host name, mount a mux with these routes under that name")
	case strings.HasSuffix(path, "/"):
		return location{}, errors.New("the pattern would match every path below it: remove the last slash, or append {$}")
	}
	at := location{method: method}
	for segment := range strings.SplitSeq(path[1:], "/") {
		switch {
		case segment == "{$}":
			segment = ""
		case strings.HasPrefix(segment, "{"):
			at.wildcards, at.takesRest = append(at.wildcards, wildcardName(segment)), strings.HasSuffix(segment, "...}")
			segment = anyWildcard
		default:
			if text, err := url.PathUnescape(segment); err == nil { // otherwise ServeMux takes the segment literally
				segment = text
			}
			segment = url.PathEscape(segment)
		}
		at.template += "/" + segment
	}
	return at, nil
}

// wildcardName returns the name in {name} or {name...}.
func wildcardName(wildcard string) string {
	return strings.TrimSuffix(strings.Trim(wildcard, "{}"), "...")
}

// hasBody reports whether the arguments are in the body, and not in query parameters. Many clients and proxies drop the
// body of the other methods.
func (at location) hasBody() bool {
	return at.method != http.MethodGet && at.method != http.MethodDelete
}
