package cli

import (
	"context"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/quorate/quorate/node"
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

// answerBytesMax bounds the answer in askMember. The largest is a verification, with a few KiB for each member.
const answerBytesMax = 4 << 20

// askMember returns the HTTP status and the body with which a member answers.
func (r *clientFlags) askMember(ctx context.Context, m node.Member, method, path, args string) (code int, body []byte, err error) {
	request, err := http.NewRequestWithContext(ctx, method, scheme(r.tls)+"://"+m.HTTP+path, strings.NewReader(args))
	if err != nil {
		return 0, nil, err
	}
	response, err := r.sendHTTP(request, 0)
	if err != nil {
		return 0, nil, err
	}
	defer response.Body.Close()
	body, err = io.ReadAll(io.LimitReader(response.Body, answerBytesMax))
	return response.StatusCode, body, err
}
