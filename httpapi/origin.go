package httpapi

import (
	"net/http"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/sys/crosssite"
)

// This file decides which requests a page of another origin may send. Two parties can allow one: the server, which trusts
// some origins (server.ServeHandler), and a CORS middleware in front of the route.
//
//	request                          built-in route     declared route
//	a write                          needs both         needs either
//	a feed, a backup, a table        needs CORS         needs either, unless it is a link
//	a query with GET                 does not exist     the same
//
// The built-in routes need both because they reach all data, and an origin may be trusted only for the callback of a login.

// refuseForeignWrite refuses a write to a built-in route from a page of another origin, and reports whether it did.
func refuseForeignWrite(w http.ResponseWriter, r *http.Request) (refused bool) {
	if !crosssite.IsWrite(r) || crosssite.IsTrusted(r) && corsNamesOrigin(w, r) {
		return false
	}
	refuseOrigin(w)
	return true
}

// refuseForeignRead refuses a request to a built-in route that reads much, if it is from a page that may not read the response.
func refuseForeignRead(w http.ResponseWriter, r *http.Request) (refused bool) {
	if !crosssite.Is(r) || corsAllows(w) {
		return false
	}
	refuseOrigin(w)
	return true
}

// sameOrigin applies refuseForeignRead to all requests of a route.
func (s *Server) sameOrigin(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if !refuseForeignRead(w, r) {
			next(w, r)
		}
	}
}

// refuseForeignPage refuses a request to a declared route from a page of another origin, and reports whether it did.
func refuseForeignPage(w http.ResponseWriter, r *http.Request) (refused bool) {
	var allowed bool
	if r.Method == http.MethodGet || r.Method == http.MethodHead {
		allowed = !crosssite.Is(r) || crosssite.IsLink(r) || corsAllows(w)
	} else {
		// A browser checks Access-Control-Allow-Origin before it sends any write except a form, which it sends with the user's
		// cookies for every site. A route that needs no body would execute that form, so the header must name its origin.
		allowed = !crosssite.IsWrite(r) || corsNamesOrigin(w, r) || corsAllows(w) && !isForm(r)
	}
	if allowed || crosssite.IsTrusted(r) {
		return false
	}
	refuseOrigin(w)
	return true
}

// corsAllows reports whether a handler in front of the route has allowed the page that has sent the request.
func corsAllows(w http.ResponseWriter) bool {
	return w.Header().Get("Access-Control-Allow-Origin") != ""
}

// corsNamesOrigin is corsAllows without the wildcard.
func corsNamesOrigin(w http.ResponseWriter, r *http.Request) bool {
	return corsAllows(w) && w.Header().Get("Access-Control-Allow-Origin") == r.Header.Get("Origin")
}

var errForeignPage = quorate.Errorf(crossOrigin, "cross-site requests are refused: to serve a page of another origin, put this route behind a "+
	"CORS middleware that names the origin, in server.ServeHandler with --trusted-origin (server.Config.TrustedOrigins)")

// refuseOrigin refuses a request that a browser sends for a page of another origin.
func refuseOrigin(w http.ResponseWriter) {
	sendFailure(w, failure{status: http.StatusForbidden, err: *errForeignPage})
}
