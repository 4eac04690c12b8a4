package routers

import (
	"net/http"

	"github.com/gin-contrib/gzip"
	"github.com/gin-gonic/gin"

	"github.com/quorate/quorate"
)

// Gin serves the routes of mux under /api.
func Gin(mux *http.ServeMux, login Login) *gin.Engine {
	router := gin.New()
	router.Use(gin.Logger(), gin.Recovery(), gzip.Gzip(gzip.DefaultCompression))
	api := router.Group("/api", func(c *gin.Context) {
		user, ok := login(c.Request)
		if !ok {
			c.AbortWithStatus(http.StatusUnauthorized)
			return
		}
		c.Request = c.Request.WithContext(quorate.WithCaller(c.Request.Context(), user))
	})
	api.Any("/*path", gin.WrapH(http.StripPrefix("/api", mux)))
	return router
}
