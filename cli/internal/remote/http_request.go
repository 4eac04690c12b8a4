package remote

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

	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/cli/internal/settings"
	"github.com/quorate/quorate/internal/calls/nodeinfo"
	"github.com/quorate/quorate/internal/sys/dial"
	"github.com/quorate/quorate/node"
)

// HTTPFlag adds the flag of commands that use the HTTP API.
func (r *Flags) HTTPFlag(cmd *cobra.Command) {
	cmd.Flags().StringSliceVar(&r.HTTPAddrs, "http-addr", nil, "HTTP addresses of nodes, such as forwarded ports (default: the addresses that the members advertise)")
}

// checkHTTPAddrs returns an error for an invalid --http-addr, and reduces URLs to host, port and path. The
// credentials must have been read.
func (r *Flags) checkHTTPAddrs() error {
	for i, text := range r.HTTPAddrs {
		r.HTTPAddrs[i] = strings.TrimSuffix(strings.TrimPrefix(strings.TrimPrefix(text, "http://"), "https://"), "/")
		addr, _, _ := strings.Cut(r.HTTPAddrs[i], "/")
		if err := settings.CheckAddress(addr, settings.DefaultHTTP); err != nil {
			return failure.Usage("--http-addr: %v", err)
		}
		// The login must not travel in plain text against the user's word. The reverse, http:// with TLS, exposes nothing.
		if strings.HasPrefix(text, "https://") && r.TLS == nil {
			return failure.Usage("--http-addr: %q needs TLS, which no flag turns on: add --tls-ca or --secret-file, or write the address without https://", text)
		}
	}
	return nil
}

// httpMembers returns the members to try for a request that any member can serve. An address of --http-addr stands for
// a member without an id.
func (r *Flags) httpMembers(status node.Status) (members []node.Member) {
	if len(r.HTTPAddrs) == 0 {
		return slices.DeleteFunc(slices.Clone(status.Members), func(m node.Member) bool { return !m.Reached || m.HTTP == "" })
	}
	for _, addr := range r.HTTPAddrs {
		members = append(members, node.Member{Name: addr, HTTP: addr, Reached: true})
	}
	return members
}

// AwaitHTTPMembers returns the httpMembers of the current status. If there are none, it waits for up to --timeout while the status
// may be incomplete, as just after a start.
func (r *Flags) AwaitHTTPMembers(ctx context.Context) ([]node.Member, error) {
	end := time.Now().Add(r.Timeout)
	for {
		_, status, err := r.ReadStatus(ctx, time.Until(end))
		if err != nil {
			return nil, err
		}
		if members := r.httpMembers(status); len(members) > 0 {
			return members, nil
		}
		allAnswer := len(status.Members) > 0 && !slices.ContainsFunc(status.Members, func(m node.Member) bool { return !m.Reached })
		if allAnswer {
			return nil, failure.Unavailable(false, "no member has an HTTP API")
		}
		if !Pause(ctx, end) {
			return nil, cmp.Or(Unfounded(status), failure.Unavailable(false, "no member with an HTTP API answers yet: see status"))
		}
	}
}

// MemberURL returns the URL of a path in the HTTP API of a member.
func (r *Flags) MemberURL(m node.Member, path string) string {
	return settings.Scheme(r.TLS) + "://" + m.HTTP + path
}

// SendHTTP sends a request to the HTTP API of a member, with the login and the TLS settings of the flags, once the
// server on that connection has been identified. The response must begin within a time, or at any time if that is 0.
// The error is an UnsentError if the request has not left.
func (r *Flags) SendHTTP(m node.Member, request *http.Request, within time.Duration) (*http.Response, error) {
	conn, err := r.connectHTTP(request.Context(), m, within)
	if _, untrusted := errors.AsType[*tls.CertificateVerificationError](err); untrusted && r.CA == "" {
		return nil, UnsentError{fmt.Errorf("%w; if the node has its own --tls-cert, add --tls-ca; otherwise %s", err, r.httpAdvice())}
	}
	if err != nil {
		return nil, UnsentError{fmt.Errorf("%w; %s", err, r.httpAdvice())}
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
func (r *Flags) httpAdvice() string {
	if len(r.HTTPAddrs) > 0 {
		return "check that --http-addr leads to the member's HTTP port"
	}
	return "if --addr is a forwarded port, forward the HTTP port too, and pass it with --http-addr"
}

// connectHTTP returns a connection to a member.
func (r *Flags) connectHTTP(ctx context.Context, m node.Member, within time.Duration) (*http.ClientConn, error) {
	ctx, cancel := context.WithTimeout(ctx, r.Timeout)
	defer cancel()
	var confirm func() error
	transport := http.Transport{
		DialContext: func(dialing context.Context, _, addr string) (net.Conn, error) {
			wire, err := r.network.Dial(dial.WithConnectTimeout(dialing, r.Timeout), addr)
			confirm = func() error { return r.network.Confirm(ctx, addr, wire) }
			return wire, err
		},
		TLSClientConfig: r.TLS, ResponseHeaderTimeout: within,
	}
	base, err := url.Parse(r.MemberURL(m, "")) // a mounted API has a path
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
func (r *Flags) nameCluster(request *http.Request) {
	if id := r.cluster.get(); id != "" {
		request.Header.Set(nodeinfo.ClusterHeader, id)
	}
}

func (r *Flags) logIn(request *http.Request) {
	if user, password := r.Login(); user+password != "" {
		request.SetBasicAuth(user, password)
	}
}

// answerBytesMax bounds the answer in AskMember. The largest is a verification, with a few KiB for each member.
const answerBytesMax = 4 << 20

// AskMember returns the HTTP status and the body with which a member answers.
func (r *Flags) AskMember(ctx context.Context, m node.Member, method, path, args string) (code int, body []byte, err error) {
	request, err := http.NewRequestWithContext(ctx, method, r.MemberURL(m, path), strings.NewReader(args))
	if err != nil {
		return 0, nil, err
	}
	response, err := r.SendHTTP(m, request, 0)
	if err != nil {
		return 0, nil, err
	}
	defer response.Body.Close()
	body, err = io.ReadAll(io.LimitReader(response.Body, answerBytesMax))
	return response.StatusCode, body, err
}

// Rank orders members for a backup: the leader is the last one that should have the work.
func Rank(m node.Member) int {
	if m.Role == node.Leader {
		return 1
	}
	return 0
}
