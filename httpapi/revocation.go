package httpapi

import (
	"context"
	"net/http"
	"time"

	"github.com/quorate/quorate"
)

// revocationInterval is how often a long response checks the rights of its user.
const revocationInterval = time.Second

// whileAllowed returns a context that ends when allowed has returned false. The caller must call stop.
func whileAllowed(parent context.Context, allowed func() bool) (ctx context.Context, stop func()) {
	ctx, cancel := context.WithCancel(parent)
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		ticker := time.NewTicker(revocationInterval)
		defer ticker.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-ticker.C:
				if !allowed() {
					cancel()
				}
			}
		}
	}()
	return ctx, func() {
		cancel()
		<-stopped
	}
}

// whileLoggedIn ends the context of a request when its user is deleted or disabled, or loses the password with
// which the request has logged in.
func (s *Server) whileLoggedIn(next http.Handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		loggedIn := func() bool { return quorate.CodeOf(s.users.CheckAdmin(r.Context())) != quorate.CodeUnauthenticated }
		if !loggedIn() { // a handler in front of this one vouches for a user that the cluster does not know
			next.ServeHTTP(w, r)
			return
		}
		ctx, stop := whileAllowed(r.Context(), loggedIn)
		defer stop()
		next.ServeHTTP(w, r.WithContext(ctx))
	}
}
