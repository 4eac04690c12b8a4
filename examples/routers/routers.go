// Package routers mounts declared routes in gin, chi and echo, under /api and behind the middleware of each router.
//
// The routes are always declared on an http.ServeMux. The router's login names the caller in the context of the request, where the
// routes find it. A route's function reads it with quorate.CallerOf.
package routers

import "net/http"

// Login returns the user of a request, or false for a stranger.
type Login func(r *http.Request) (user string, ok bool)
