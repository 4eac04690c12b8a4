package cli

import (
	"net"
	"net/http"
	"time"
)

// sendHTTP sends a request to the HTTP API of a member, with the login and the TLS settings of the flags. The response
// must begin within a time, or at any time if that is 0.
func (r *clientFlags) sendHTTP(request *http.Request, within time.Duration) (*http.Response, error) {
	if user, password := r.login(); user+password != "" {
		request.SetBasicAuth(user, password)
	}
	client := http.Client{Transport: &http.Transport{
		DialContext:     (&net.Dialer{Timeout: r.timeout}).DialContext,
		TLSClientConfig: r.tls, TLSHandshakeTimeout: r.timeout, ResponseHeaderTimeout: within, DisableKeepAlives: true,
	}}
	return client.Do(request)
}
