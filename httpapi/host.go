package httpapi

import (
	"mime"
	"net/http"
	"net/netip"
	"net/url"
	"strings"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/acl"
)

// CheckHost refuses requests for a host name that does not belong to this server: see Config.Hosts. A page of
// another site can point a name of that site at the address of this server (DNS rebinding): to the browser, the
// server is then a part of that site. Health checks may use any name, and so may requests whose user is named
// with auth.As. Serve applies it; in a server of your own, use s.CheckHost(s.Handler()).
func (s *Server) CheckHost(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !isProbe(r) && !s.hasHost(r.Host) && acl.OriginOf(r.Context()).Login == "" {
			sendFailure(w, failure{
				status: http.StatusForbidden,
				err: *quorate.Errorf(crossOrigin,
					"%.128q is not a known name of this server: use its IP address, or add the name with --http-host (httpapi.Config.Hosts)", r.Host),
			})
			return
		}
		next.ServeHTTP(w, r)
	})
}

// hasHost reports whether the header Host names this server. No other site can have an IP address or
// localhost as its name. Only programs omit the header.
func (s *Server) hasHost(header string) bool {
	address := url.URL{Host: header}
	host := strings.ToLower(strings.TrimSuffix(address.Hostname(), "."))
	if host == "" || host == "localhost" || strings.HasSuffix(host, ".localhost") {
		return true
	}
	for _, known := range s.config.Hosts {
		known = strings.ToLower(strings.TrimSuffix(known, "."))
		if host == known || strings.HasPrefix(known, ".") && strings.HasSuffix(host, known) {
			return true
		}
	}
	_, err := netip.ParseAddr(host)
	return err == nil
}

// isProbe reports whether a request is a health check. A POST is for an operation of that name.
func isProbe(r *http.Request) bool {
	return r.Method != http.MethodPost && (r.URL.Path == livePath || r.URL.Path == readyPath)
}

// isForm reports whether a browser sends a request with a body that is not JSON. A page may send such
// a body to other sites without asking them first.
func isForm(r *http.Request) bool {
	if r.Method != http.MethodPost || r.Header.Get("Origin") == "" && r.Header.Get("Sec-Fetch-Site") == "" {
		return false
	}
	media, _, err := mime.ParseMediaType(r.Header.Get("Content-Type"))
	return err != nil || media != "application/json"
}
