package httpapi

import (
	"fmt"
	"maps"
	"net/http"
	"path"
	"slices"
	"strings"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal"
)

// newMux returns the routes of the server: a new endpoint is added here, and to describeRoutes.
func (s *Server) newMux() *http.ServeMux {
	mux := http.NewServeMux()
	operations := s.config.Service.Operations()
	for i := range operations {
		op := &operations[i]
		mux.HandleFunc("POST "+pathOf(op), func(w http.ResponseWriter, r *http.Request) { s.execute(w, r, op) })
	}
	mux.HandleFunc(namedRoute, s.executeNamed)
	mux.HandleFunc("GET "+operationsPath, s.operations)
	if s.config.Status != nil {
		mux.HandleFunc("GET "+statusPath, s.status)
	}
	if s.config.Members != nil {
		mux.HandleFunc("GET "+membersPath, s.members)
	}
	if s.config.RemoveMember != nil {
		mux.HandleFunc("POST "+removePath, s.changeMember("remove-member", s.config.RemoveMember))
	}
	if s.config.MakeLeader != nil {
		mux.HandleFunc("POST "+makeLeaderPath, s.changeMember("make-leader", s.config.MakeLeader))
	}
	if s.config.UpgradeStatus != nil && s.config.FinishUpgrade != nil {
		mux.HandleFunc("GET "+upgradeStatusPath, s.upgradeStatus)
		mux.HandleFunc("POST "+upgradeFinishPath, s.finishUpgrade)
	}
	if s.config.Backup != nil {
		mux.HandleFunc("GET "+backupPath, s.backup)
	}
	if s.config.View != nil {
		mux.HandleFunc("GET "+tablesPath, s.tables)
		mux.HandleFunc("GET "+tablesPath+"/{name}", s.rows)
	}
	for pattern, handler := range s.config.Routes {
		mux.Handle(pattern, untilShutdown(s.closing, handler))
	}
	if s.config.Users != nil {
		mux.HandleFunc("POST "+aclPath, s.aclCommand)
		mux.HandleFunc("POST /v1/ACL", s.aclCommand) // as operations are written
	}
	mux.HandleFunc("GET "+livePath, s.live)
	mux.HandleFunc("GET "+readyPath, s.ready)
	mux.HandleFunc(otherRoutes, s.refuseRoute)
	s.addWatches(mux)
	return mux
}

const (
	namedRoute  = "POST /v1/{name}" // the name of an operation in any case
	otherRoutes = "/"
)

// route serves one request.
func (s *Server) route(w http.ResponseWriter, r *http.Request) {
	defer s.sendPanic(w, r)
	if s.refuseOverflow(w, r) {
		return
	}
	if s.config.isPage(r) {
		s.page(w, r)
		return
	}
	if !isProbe(r) {
		ctx, err := s.login(r)
		if err != nil {
			s.fail(w, nil, err)
			return
		}
		*r = *r.WithContext(ctx) // harden has made a copy
	}
	if isForm(r) {
		s.fail(w, nil, quorate.Errorf(quorate.CodeInvalid, "a page must send its request with the header Content-Type: application/json"))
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
		err:    quorate.Error{Code: methodNotAllowed, Message: fmt.Sprintf("%.64q is not for %.16s: use %s", r.URL.Path, r.Method, allowed)},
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

// describeRoutes lists the routes in a sentence, for callers who ask for another one.
func describeRoutes(config Config) string {
	var text strings.Builder
	text.WriteString("there are POST ")
	for i, op := range config.Service.Operations() {
		if i == routesNamedMax {
			text.WriteString("and more, ")
			break
		}
		text.WriteString("/" + strings.ToLower(op.Name()) + ", ")
	}
	text.WriteString("POST /v1/{NAME} for each of them, GET " + operationsPath + ", ")
	for _, op := range internal.Watches(config.Service) {
		text.WriteString("GET " + watchPath(&op) + ", ")
	}
	if config.Status != nil {
		text.WriteString("GET " + statusPath + ", ")
	}
	if config.Members != nil {
		text.WriteString("GET " + membersPath + ", ")
	}
	if config.RemoveMember != nil {
		text.WriteString("POST " + removePath + ", ")
	}
	if config.MakeLeader != nil {
		text.WriteString("POST " + makeLeaderPath + ", ")
	}
	if config.UpgradeStatus != nil && config.FinishUpgrade != nil {
		text.WriteString("GET " + upgradeStatusPath + ", POST " + upgradeFinishPath + ", ")
	}
	if config.Backup != nil {
		text.WriteString("GET " + backupPath + ", ")
	}
	if config.View != nil {
		text.WriteString("GET " + tablesPath + ", ")
	}
	for _, pattern := range slices.Sorted(maps.Keys(config.Routes)) {
		text.WriteString(pattern + ", ")
	}
	if config.Users != nil {
		text.WriteString("POST " + aclPath + ", ")
	}
	text.WriteString("GET " + livePath + " and GET " + readyPath)
	return text.String()
}
