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
		if !isProbe(r) && !hasHost(s.config.Hosts, r.Host) && acl.OriginOf(r.Context()).Login == "" {
			refuseHost(w, r, "with --http-host (httpapi.Config.Hosts)")
			return
		}
		next.ServeHTTP(w, r)
	})
}

// CheckHost is Server.CheckHost for routes of your own, without its exceptions. It refuses a request with the status 403
// unless its header Host is an IP address, localhost, a name without a dot or one of hosts, which have the form of Config.Hosts.
//
// Routes without a login need this check even on loopback: http.CrossOriginProtection does not stop DNS rebinding.
func CheckHost(next http.Handler, hosts ...string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !hasHost(hosts, r.Host) {
			refuseHost(w, r, "to the program's host names, as with --http-host (httpapi.CheckHost)")
			return
		}
		next.ServeHTTP(w, r)
	})
}

// refuseHost answers a request for an unknown host name, and says how to add the name.
func refuseHost(w http.ResponseWriter, r *http.Request, how string) {
	sendFailure(w, failure{
		status: http.StatusForbidden,
		err:    *quorate.Errorf(crossOrigin, "%.128q is not a known name of this server: use its IP address, or add the name %s", r.Host, how),
	})
}

// hasHost reports whether the header Host names a server with these hosts. No site on the internet can have an IP address,
// localhost or a name without a dot, such as that of a container. Only programs omit the header.
func hasHost(hosts []string, header string) bool {
	address := url.URL{Host: header}
	host := strings.ToLower(strings.TrimSuffix(address.Hostname(), "."))
	if isLocal := !strings.Contains(address.Hostname(), "."); isLocal || host == "localhost" || strings.HasSuffix(host, ".localhost") {
		return true
	}
	for _, known := range hosts {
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

// refuseForm refuses a request for which isForm is true, and reports whether it did.
func (s *Server) refuseForm(w http.ResponseWriter, r *http.Request) (refused bool) {
	if !isForm(r) {
		return false
	}
	s.fail(w, nil, quorate.Errorf(quorate.CodeInvalid, "a web page must send its request with the header Content-Type: application/json"))
	return true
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
