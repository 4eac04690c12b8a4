package httpapi

import (
	"fmt"
	"net/http"
	"reflect"
	"sync"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/usercode"
	"github.com/quorate/quorate/internal/core"
)

// Routes holds the operations and watches that an application serves on its own mux, behind its own login. Handle and
// HandleWatch declare them. They run the code of the built-in routes, and have the same headers, replies and limits.
//
// Their calls have all rights, unless a handler in front of them names a user with auth.As. The routes of one Routes share a
// budget of memory, so an application needs only one.
type Routes struct {
	mux    *http.ServeMux
	server *Server

	mu sync.Mutex
	// declared has the routes in the order of their declarations. It is guarded by mu.
	declared []describedRoute
}

// NewRoutes returns an empty set of routes. It adds each route to mux, and passes the calls to on.
//
// With another router, such as gin, chi or echo, mount mux in that router, behind its middleware. A login there names the caller
// with quorate.WithCaller in the context of the request. Check a value of the path in the function of its route, and not in such a
// middleware: routers differ in how they split and decode a path.
func NewRoutes(mux *http.ServeMux, on quorate.Executor) *Routes {
	if mux == nil || on == nil {
		panic("httpapi.NewRoutes needs a mux and an Executor, such as a node")
	}
	return &Routes{mux: mux, server: newServer(Config{Executor: on, Service: on.Service(), Log: usercode.Of(on).Log()})}
}

// Handle makes the command or query Op a route:
//
//	httpapi.Handle(routes, "POST /queues/{queue}/tickets", func(r *http.Request, take *Take) (string, error) {
//		user, err := login(r)
//		take.Name = user
//		return user, err
//	}, "Name")
//
// The pattern is that of http.ServeMux, with the method POST, PUT, PATCH or DELETE, or GET for a query. A wildcard supplies
// the field that has its name in JSON, unless that field is in sets. Any other wildcard is only for Request.PathValue, and must be
// in sets itself, as "{site}". The other fields come from the JSON body, which may be missing if none is required, or with GET and
// DELETE from query parameters.
//
// prepare, which may be nil, gets the request and the decoded arguments with their defaults, before Validate. Whatever it
// sets is final. sets names the fields that belong to prepare, as Go does: "Name" or "Key.Tenant". A request that contains
// such a field is refused, and Routes.OpenAPI leaves the field out.
//
// prepare returns the name of the caller, as for quorate.WithCaller, or "" to keep the caller in the context of the request. Each
// caller has its own share of the limits and its own ids, which are those of CallID. Requests without a caller share their ids, so
// their Idempotency-Key must be random, and have at least the 32 digits of a UUID.
//
// An error refuses the request, with the status of its code: use quorate.CodeUnauthenticated for a missing login. A refused
// request never gets a cached reply. If prepare names the caller and returns another error, the retry of a command that has
// taken effect has the outcome unknown.
//
// prepare also runs for an invalid request, with those arguments that could be decoded, so that it can refuse a stranger or
// name the caller of a retry. Such a request is never executed.
//
// Handle panics if the declaration is invalid.
//
// # Details
//
// The pattern has no host and no trailing slash. A request may repeat a field that a wildcard supplies, but only with the
// same value. A query parameter is the text of a value, such as limit=5 or
// within=1m, as on the command line. An empty one is absent if its field is optional and no text.
// A list repeats its parameter, and a struct or a map is JSON. An operation with its own UnmarshalJSON, or with a
// field named stale, needs a method with a body.
//
// prepare runs after the body has been read. Even a zero value that it sets is final; only a nil pointer still gets its
// default. sets may also name an embedded struct. Without a caller, the limits are shared among addresses. An error without
// a code, or a panic, is logged and gets the status 500. A 401 has the header WWW-Authenticate: Bearer, unless a handler in
// front has set that header.
//
// The route sets its own deadlines, whatever the timeouts of the server are, unless a middleware wraps the ResponseWriter in a
// type without Unwrap. A wait or a feed then ends before the server's WriteTimeout.
//
// It refuses pages of other origins, unless server.ServeHandler trusts the origin, or a handler in front has set
// Access-Control-Allow-Origin. For a POST without the content type application/json, that header must name the origin of the
// page. Any site may link to a GET.
//
// The route can replace a handler that uses CallID(r, caller) and quorate.WithCaller while requests are being retried, if
// their keys have at most 96 bytes. If the handler has derived its ids in another way, a request that is repeated across
// that rollout can take effect twice.
func Handle[Op any](routes *Routes, pattern string, prepare func(r *http.Request, op *Op) (caller string, err error), sets ...string) {
	var untyped prepareFunc
	if prepare != nil {
		untyped = func(r *http.Request, op any) (string, error) { return prepare(r, op.(*Op)) }
	}
	routes.handle(pattern, reflect.TypeFor[Op](), untyped, sets)
}

// HandleWatch makes the rows and changes of a table a route, which answers like ServeWatch:
//
//	httpapi.HandleWatch(routes, "GET /feed", events, quorate.FromNow, func(r *http.Request) (string, []quorate.Bound[Key], error) {
//		tenant, err := login(r)
//		return tenant, []quorate.Bound[Key]{quorate.PrefixFields(Key{Tenant: tenant}, 1)}, err
//	})
//
// A request that names no revision begins at after: 0 lists all rows first, and quorate.FromNow lists none.
//
// prepare names the caller or refuses, as for Handle, and returns the bounds of the keys that the caller may see. Without
// bounds, or if prepare is nil, the caller sees the whole table. HandleWatch panics if the declaration is invalid.
//
// prepare may read the wildcards of the pattern, and query parameters of its own, such as the token of an EventSource. The route
// itself reads after, prefix and follow. Without prepare, it refuses wildcards and other parameters.
//
// prepare runs once for each request. To end a feed when its login expires, give the context of the request that deadline in
// a handler in front. A caller can always list its rows with after=0. The table needs no quorate.Watch, unless the routes
// call a client.
func HandleWatch[K, V any](routes *Routes, pattern string, table quorate.Table[K, V], after uint64,
	prepare func(r *http.Request) (caller string, bounds []quorate.Bound[K], err error)) {
	watch := &declaredWatch{table: bridge.Table(table), key: reflect.TypeFor[K](), row: reflect.TypeFor[V](), after: after}
	if prepare != nil {
		watch.prepare = func(r *http.Request) (string, []core.Bound, error) {
			caller, bounds, err := prepare(r)
			return caller, bridge.Bounds(bounds), err
		}
	}
	routes.handleWatch(pattern, watch)
}

func (routes *Routes) handle(pattern string, kind reflect.Type, prepare prepareFunc, sets []string) {
	route, err := newDeclaredCall(routes.server, pattern, kind, prepare, sets)
	if err != nil {
		panic(fmt.Sprintf("httpapi.Handle(%q): %v", pattern, err))
	}
	routes.add(pattern, route, route.serve)
}

func (routes *Routes) handleWatch(pattern string, watch *declaredWatch) {
	if err := watch.declare(routes.server, pattern); err != nil {
		panic(fmt.Sprintf("httpapi.HandleWatch(%q): %v", pattern, err))
	}
	routes.add(pattern, watch, watch.serve)
}

// add adds a route to the mux, which panics if it conflicts with another, and to the OpenAPI document.
func (routes *Routes) add(pattern string, route describedRoute, serve http.HandlerFunc) {
	routes.mu.Lock()
	defer routes.mu.Unlock()
	routes.mux.Handle(pattern, routes.server.harden(serve, true))
	routes.declared = append(routes.declared, route)
}
