package httpapi

import (
	"context"
	"net"
	"net/http"
	"strings"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/inner"
)

// isPage reports whether a request is for Config.Page. A program that asks for / gets the list of routes.
func (config *Config) isPage(r *http.Request) bool {
	if config.Page == nil || r.Method != http.MethodGet && r.Method != http.MethodHead {
		return false
	}
	return strings.HasPrefix(r.URL.Path, "/ui/") || r.URL.Path == "/" && strings.Contains(r.Header.Get("Accept"), "text/html")
}

// page serves Config.Page without a login, for which it has the form.
func (s *Server) page(w http.ResponseWriter, r *http.Request) {
	local, _ := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	switch {
	case s.config.lacksTLS(r):
		s.fail(w, nil, errPlain)
	case local != nil && !local.IP.IsLoopback() && !inner.Of(s.users).InUse():
		s.fail(w, nil, quorate.Errorf(quorate.CodeForbidden, "without a login the dashboard is served on loopback only: give the cluster a secret or users, or open it through a tunnel"))
	default:
		s.config.Page.ServeHTTP(w, r)
	}
}

// untilShutdown ends the context of requests when Shutdown is called, so that it does not wait for a stream.
func untilShutdown(closing context.Context, next http.Handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithCancel(r.Context())
		defer cancel()
		defer context.AfterFunc(closing, cancel)()
		next.ServeHTTP(w, r.WithContext(ctx))
	}
}
