package routers

import (
	"net/http"

	"github.com/labstack/echo/v5"
	"github.com/labstack/echo/v5/middleware"

	"github.com/quorate/quorate"
)

// Echo serves the routes of mux under /api.
func Echo(mux *http.ServeMux, login Login) *echo.Echo {
	loggedIn := func(next echo.HandlerFunc) echo.HandlerFunc {
		return func(c *echo.Context) error {
			r := c.Request()
			user, ok := login(r)
			if !ok {
				return c.NoContent(http.StatusUnauthorized)
			}
			c.SetRequest(r.WithContext(quorate.WithCaller(r.Context(), user)))
			return next(c)
		}
	}
	router := echo.New()
	router.Use(middleware.RequestLogger(), middleware.Recover(), middleware.Gzip())
	router.Any("/api/*", echo.WrapHandler(http.StripPrefix("/api", mux)), loggedIn)
	return router
}
