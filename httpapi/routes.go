package httpapi

import (
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/admin"
	"github.com/quorate/quorate/internal/types/args"
)

// newMux returns the routes of the server, and a sentence that lists them for callers who ask for another route.
func (s *Server) newMux() (mux *http.ServeMux, sentence string) {
	mux = http.NewServeMux()
	operations := s.config.Service.Operations()
	for i := range operations {
		op := &operations[i]
		if bridge.Operation(op).Info().Yields && (s.config.Routes["POST "+pathOf(op)] != nil || s.config.Routes[pathOf(op)] != nil) {
			continue
		}
		mux.HandleFunc("POST "+pathOf(op), func(w http.ResponseWriter, r *http.Request) { s.execute(w, r, endpoint{name: op.Name(), op: op}) })
	}
	mux.HandleFunc(namedRoute, s.executeNamed)
	var listed []string
	list := func(pattern string, handler http.HandlerFunc) {
		mux.Handle(pattern, handler)
		listed = append(listed, pattern)
	}
	list("GET "+operationsPath, s.operations)
	for _, op := range bridge.Watches(s.config.Service) {
		listed = append(listed, "GET "+watchPath(&op)) // addWatches adds it after the routes that take precedence
	}
	if s.config.Status != nil {
		list("GET "+statusPath, s.status)
	}
	if s.config.Members != nil {
		list("GET "+membersPath, s.members)
	}
	for _, verb := range s.config.verbs() {
		if !verb.IsServed {
			continue
		}
		if verb.Name == admin.FinishUpgrade {
			list("GET "+upgradeStatusPath, s.upgradeStatus)
		}
		list("POST "+verb.Path, s.administer(verb))
	}
	if s.config.Verify != nil {
		list("POST "+verifyPath, s.verify)
	}
	if s.config.ChooseCopy != nil {
		list("POST "+choosePath, s.choose)
	}
	if s.config.Backup != nil {
		list("GET "+backupPath, s.sameOrigin(s.backup))
	}
	if s.config.View != nil {
		list("GET "+tablesPath, s.tables)
		mux.HandleFunc("GET "+tablesPath+"/{name}", s.sameOrigin(s.rows))
	}
	for _, pattern := range slices.Sorted(maps.Keys(s.config.Routes)) {
		list(pattern, untilShutdown(s.closing, s.whileLoggedIn(s.config.Routes[pattern])))
	}
	// A route of the program for this path takes precedence.
	if _, taken := mux.Handler(&http.Request{Method: http.MethodGet, URL: &url.URL{Path: openAPIPath}}); taken == "" {
		list("GET "+openAPIPath, s.serveOpenAPI)
	}
	isFree := func(path string) bool {
		_, taken := mux.Handler(&http.Request{Method: http.MethodPost, URL: &url.URL{Path: path}})
		return s.config.Rows != nil && taken == ""
	}
	for _, verb := range []string{"get", "patch", "put", "delete", "restore"} {
		if isFree(rowsPath + verb) {
			list("POST "+rowsPath+verb, s.rowsRoute(verb))
		}
	}
	if isFree(listPath) {
		list("POST "+listPath, s.listRows)
	}
	if isFree(sqlPath) {
		list("POST "+sqlPath, s.listSQL)
	}
	if isFree(batchPath) {
		mux.HandleFunc("POST "+batchPath, s.rowsRoute("batch"))
	}
	if s.config.Users != nil {
		list("POST "+aclPath, s.aclCommand)
		mux.HandleFunc("POST /v1/ACL", s.aclCommand) // as operations are written
	}
	list("GET "+livePath, s.live)
	list("GET "+readyPath, s.ready)
	mux.HandleFunc(otherRoutes, s.refuseRoute)
	s.addWatches(mux)
	return mux, routesSentence(operations, listed)
}

const (
	namedRoute  = "POST /v1/{name}" // the name of an operation in any case
	otherRoutes = "/"
)

// route serves one request.
func (s *Server) route(w http.ResponseWriter, r *http.Request) {
	defer s.sendPanic(w, r)
	if refuseForeignWrite(w, r) {
		return
	}
	release, admitted := s.admitOverflow(w, r)
	if !admitted {
		return
	}
	defer release()
	if s.refuseOtherCluster(w, r) {
		return
	}
	if s.config.isPage(r) {
		s.page(w, r)
		return
	}
	if !isProbe(r) {
		ctx, err := s.login(r)
		if err != nil {
			s.markNoCluster(w)
			sendFailureTo(w, r, s.failed(nil, err))
			return
		}
		*r = *r.WithContext(ctx) // harden has made a copy
	}
	if s.refuseForm(w, r) {
		return
	}
	// ServeMux would redirect //put to /put, which is another path where http.StripPrefix is used.
	if p := r.URL.Path; !path.IsAbs(p) || path.Clean(p) != p {
		s.notFound(w, r)
		return
	}
	s.mux.ServeHTTP(w, r)
}

// refuseRoute refuses a request whose path or method has no route.
func (s *Server) refuseRoute(w http.ResponseWriter, r *http.Request) {
	allowed := strings.Join(s.allowedMethods(r), ", ")
	if allowed == "" {
		s.notFound(w, r)
		return
	}
	w.Header().Set("Allow", allowed)
	sendFailure(w, failure{
		status: http.StatusMethodNotAllowed,
		err:    quorate.Error{Code: methodNotAllowed, Message: fmt.Sprintf("%.64q does not accept the method %.16s: use %s", r.URL.Path, r.Method, allowed)},
	})
}

// allowedMethods returns the methods that have a route for the path of r.
func (s *Server) allowedMethods(r *http.Request) (allowed []string) {
	for _, method := range []string{http.MethodPost, http.MethodGet, http.MethodHead} {
		_, route := s.mux.Handler(&http.Request{Method: method, URL: r.URL})
		if route == namedRoute {
			if _, ok := s.lookup(strings.TrimPrefix(r.URL.Path, "/v1/")); !ok {
				continue
			}
		}
		if route != otherRoutes {
			allowed = append(allowed, method)
		}
	}
	return allowed
}

// notFound refuses a request for a path that does not exist.
func (s *Server) notFound(w http.ResponseWriter, r *http.Request) {
	if !s.recallUnknown(w, r) {
		s.fail(w, nil, s.noRoute(r))
	}
}

func (s *Server) noRoute(r *http.Request) error {
	return quorate.Errorf(quorate.CodeUnknownOperation, "there is no %.16s %.64q: %s", r.Method, r.URL.Path, s.routes)
}

// routesNamedMax bounds how many operations the sentence about routes names.
const routesNamedMax = 32

// routesSentence names the routes of the service's own operations, of the built-in ones, and then the other routes.
func routesSentence(operations []quorate.Operation, others []string) string {
	var routes, builtIn []string
	for i := range operations {
		if op := &operations[i]; isBuiltIn(op) || op.Name() == args.TxnName {
			builtIn = append(builtIn, pathOf(op))
		} else {
			routes = append(routes, pathOf(op))
		}
	}
	if routes = append(routes, builtIn...); len(routes) > routesNamedMax {
		routes = append(routes[:routesNamedMax], "and more")
	}
	last := len(others) - 1
	routes = append(routes, "POST /v1/{NAME} for each of them")
	routes = append(routes, others[:last]...)
	return "there are POST " + strings.Join(routes, ", ") + " and " + others[last]
}
