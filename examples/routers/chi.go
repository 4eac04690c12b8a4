package routers

import (
	"net/http"

	"github.com/go-chi/chi/v5"
	"github.com/go-chi/chi/v5/middleware"

	"github.com/quorate/quorate"
)

// Chi serves the routes of mux under /api.
func Chi(mux *http.ServeMux, login Login) *chi.Mux {
	loggedIn := func(next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			user, ok := login(r)
			if !ok {
				w.WriteHeader(http.StatusUnauthorized)
				return
			}
			next.ServeHTTP(w, r.WithContext(quorate.WithCaller(r.Context(), user)))
		})
	}
	router := chi.NewRouter()
	router.Use(middleware.Logger, middleware.Recoverer, middleware.Compress(5))
	router.With(loggedIn).Mount("/api", http.StripPrefix("/api", mux))
	return router
}
