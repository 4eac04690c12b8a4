package cli

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/internal/calls/nodeinfo"
	"github.com/quorate/quorate/internal/sys/dial"
	"github.com/quorate/quorate/node"
)

// httpFlag adds the flag of commands that use the HTTP API.
func (r *clientFlags) httpFlag(cmd *cobra.Command) {
	cmd.Flags().StringSliceVar(&r.httpAddrs, "http-addr", nil, "HTTP addresses of nodes, such as forwarded ports (default: the addresses that the members advertise)")
}

// checkHTTPAddrs returns an error for an invalid --http-addr, and reduces URLs to host, port and path. The
// credentials must have been read.
func (r *clientFlags) checkHTTPAddrs() error {
	for i, text := range r.httpAddrs {
		r.httpAddrs[i] = strings.TrimSuffix(strings.TrimPrefix(strings.TrimPrefix(text, "http://"), "https://"), "/")
		addr, _, _ := strings.Cut(r.httpAddrs[i], "/")
		if err := checkAddress(addr, defaultHTTP); err != nil {
			return usage("--http-addr: %v", err)
		}
		// The login must not travel in plain text against the user's word. The reverse, http:// with TLS, exposes nothing.
		if strings.HasPrefix(text, "https://") && r.tls == nil {
			return usage("--http-addr: %q needs TLS, which no flag turns on: add --tls-ca or --secret-file, or write the address without https://", text)
		}
	}
	return nil
}

// httpMembers returns the members to try for a request that any member can serve. An address of --http-addr stands for
// a member without an id.
func (r *clientFlags) httpMembers(status node.Status) (members []node.Member) {
	if len(r.httpAddrs) == 0 {
		return slices.DeleteFunc(slices.Clone(status.Members), func(m node.Member) bool { return !m.Reached || m.HTTP == "" })
	}
	for _, addr := range r.httpAddrs {
		members = append(members, node.Member{Name: addr, HTTP: addr, Reached: true})
	}
	return members
}

// awaitHTTPMembers returns the httpMembers of the current status. If there are none, it waits for up to --timeout while the status
// may be incomplete, as just after a start.
func (r *clientFlags) awaitHTTPMembers(ctx context.Context) ([]node.Member, error) {
	end := time.Now().Add(r.timeout)
	for {
		_, status, err := r.readStatus(ctx, time.Until(end))
		if err != nil {
			return nil, err
		}
		if members := r.httpMembers(status); len(members) > 0 {
			return members, nil
		}
		allAnswer := len(status.Members) > 0 && !slices.ContainsFunc(status.Members, func(m node.Member) bool { return !m.Reached })
		if allAnswer {
			return nil, unavailable(false, "no member has an HTTP API")
		}
		if !pause(ctx, end) {
			return nil, cmp.Or(unfounded(status), unavailable(false, "no member with an HTTP API answers yet: see status"))
		}
	}
}

// memberURL returns the URL of a path in the HTTP API of a member.
func (r *clientFlags) memberURL(m node.Member, path string) string {
	return scheme(r.tls) + "://" + m.HTTP + path
}

// sendHTTP sends a request to the HTTP API of a member, with the login and the TLS settings of the flags, once the
// server on that connection has been identified. The response must begin within a time, or at any time if that is 0.
// The error is an unsentError if the request has not left.
func (r *clientFlags) sendHTTP(m node.Member, request *http.Request, within time.Duration) (*http.Response, error) {
	conn, err := r.connectHTTP(request.Context(), m, within)
	if _, untrusted := errors.AsType[*tls.CertificateVerificationError](err); untrusted && r.ca == "" {
		return nil, unsentError{fmt.Errorf("%w; if the node has its own --tls-cert, add --tls-ca; otherwise %s", err, r.httpAdvice())}
	}
	if err != nil {
		return nil, unsentError{fmt.Errorf("%w; %s", err, r.httpAdvice())}
	}
	r.nameCluster(request) // a proxy may choose another server for each request
	r.logIn(request)
	request.Close = true // the connection ends with the response
	response, err := conn.RoundTrip(request)
	if err != nil {
		_ = conn.Close() // the error says more
	}
	return response, err
}

// httpAdvice says what to do if a member is not at its HTTP address.
func (r *clientFlags) httpAdvice() string {
	if len(r.httpAddrs) > 0 {
		return "check that --http-addr leads to the member's HTTP port"
	}
	return "if --addr is a forwarded port, forward the HTTP port too, and pass it with --http-addr"
}

// connectHTTP returns a connection to a member.
func (r *clientFlags) connectHTTP(ctx context.Context, m node.Member, within time.Duration) (*http.ClientConn, error) {
	ctx, cancel := context.WithTimeout(ctx, r.timeout)
	defer cancel()
	var confirm func() error
	transport := http.Transport{
		DialContext: func(dialing context.Context, _, addr string) (net.Conn, error) {
			wire, err := r.network.Dial(dial.WithConnectTimeout(dialing, r.timeout), addr)
			confirm = func() error { return r.network.Confirm(ctx, addr, wire) }
			return wire, err
		},
		TLSClientConfig: r.tls, ResponseHeaderTimeout: within,
	}
	base, err := url.Parse(r.memberURL(m, "")) // a mounted API has a path
	if err != nil {
		return nil, err
	}
	conn, err := transport.NewClientConn(ctx, base.Scheme, net.JoinHostPort(base.Hostname(), base.Port()))
	if err != nil {
		return nil, err
	}
	if err := r.identifyHTTP(ctx, conn, m, confirm); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return conn, nil
}

// nameCluster makes a node of another cluster refuse a request.
func (r *clientFlags) nameCluster(request *http.Request) {
	if id := r.cluster.get(); id != "" {
		request.Header.Set(nodeinfo.ClusterHeader, id)
	}
}

func (r *clientFlags) logIn(request *http.Request) {
	if user, password := r.login(); user+password != "" {
		request.SetBasicAuth(user, password)
	}
}

// answerBytesMax bounds the answer in askMember. The largest is a verification, with a few KiB for each member.
const answerBytesMax = 4 << 20

// askMember returns the HTTP status and the body with which a member answers.
func (r *clientFlags) askMember(ctx context.Context, m node.Member, method, path, args string) (code int, body []byte, err error) {
	request, err := http.NewRequestWithContext(ctx, method, r.memberURL(m, path), strings.NewReader(args))
	if err != nil {
		return 0, nil, err
	}
	response, err := r.sendHTTP(m, request, 0)
	if err != nil {
		return 0, nil, err
	}
	defer response.Body.Close()
	body, err = io.ReadAll(io.LimitReader(response.Body, answerBytesMax))
	return response.StatusCode, body, err
}

// rank orders members for a backup: the leader is the last one that should have the work.
func rank(m node.Member) int {
	if m.Role == node.Leader {
		return 1
	}
	return 0
}
