// Package dial turns the address of a node into a connection, for peers, the Go client and the command line.
//
// A host name may have several IP addresses, which change over time, and its name server may be slow or down. A Dialer
// therefore remembers the last answer for each name, and keeps these rules:
//   - The lookup and the connection to each IP address have separate time limits. A lookup continues after the dial that
//     began it has ended, so a caller with a short deadline succeeds at a later attempt.
//   - Each dial looks the name up again. If an earlier answer is known, the dial waits only headStart for the new answer,
//     and then uses the remembered addresses.
//   - The addresses are tried in turn. If an address does not answer within staggerDelay, the next address is tried in
//     parallel. Later dials try an address last if it was passed over in this way, or has failed.
//   - An error of the lookup is a *LookupError.
//
// An address is no identity: the caller checks who answers, and calls Avoid if that is the wrong server. A remembered address
// may have changed hands, so a server that the caller does not recognize counts only after Confirm.
package dial

import (
	"cmp"
	"context"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"
)

const (
	// ConnectTimeout is the limit for one address: several round trips around the world.
	ConnectTimeout = 2 * time.Second
	// lookupTimeout is the limit for a lookup. If the first name server is dead, a resolver waits 5 s for each name that it
	// tries. In Kubernetes it tries four names, and the limit allows for six.
	lookupTimeout = 30 * time.Second
	// headStart is how long a dial waits for the lookup before it tries the remembered addresses, which may belong to
	// another server by now. A nearby name server answers within that time.
	headStart = 10 * time.Millisecond
	// staggerDelay is the Connection Attempt Delay of RFC 8305.
	staggerDelay = 250 * time.Millisecond
)

// Network is what a Dialer uses of its machine. The zero value is the system's resolver and TCP.
type Network struct {
	// Lookup returns the addresses of a host name. If only Connect is set, there are no lookups, and Connect gets the names.
	Lookup  func(ctx context.Context, host string) ([]string, error)
	Connect func(ctx context.Context, addr string) (net.Conn, error)
}

// WithDefaults sets the defaults.
func (n Network) WithDefaults() Network {
	if n.Connect != nil {
		return n
	}
	if n.Lookup == nil {
		n.Lookup = lookupSystem
	}
	n.Connect = func(ctx context.Context, addr string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", addr)
	}
	return n
}

// lookupSystem uses LookupIPAddr because LookupHost does not return when ctx is cancelled.
func lookupSystem(ctx context.Context, host string) (addrs []string, err error) {
	found, err := net.DefaultResolver.LookupIPAddr(ctx, host)
	for _, ip := range found {
		addrs = append(addrs, ip.String())
	}
	return addrs, err
}

// Dialer connects to addresses, and remembers the addresses of names. The zero value is ready. It must be closed.
type Dialer struct {
	// Network and NoHeadStart do not change after the first use.
	Network Network
	// NoHeadStart tries the remembered addresses immediately. It is for callers that recognize a wrong server, or ask HasMoved.
	NoHeadStart bool

	lookups sync.WaitGroup

	// mu guards the fields below, and the fields of each name.
	mu     sync.Mutex
	names  map[string]*name
	closed bool
}

// SetForClient makes a *client.Config use a Dialer that the caller owns. If Config.Dial is set, that function must call
// the Dialer, and gets no time limit from the client. Package client sets the variable when it is initialized.
var SetForClient func(config any, d *Dialer)

type connectTimeoutKey struct{}

// WithConnectTimeout returns a context under which the limit for each address is limit instead of ConnectTimeout.
func WithConnectTimeout(ctx context.Context, limit time.Duration) context.Context {
	return context.WithValue(ctx, connectTimeoutKey{}, limit)
}

// TimeoutOf returns the limit for each address under a context.
func TimeoutOf(ctx context.Context) time.Duration {
	if limit, ok := ctx.Value(connectTimeoutKey{}).(time.Duration); ok {
		return limit
	}
	return ConnectTimeout
}

// Dial connects to a host and port.
func (d *Dialer) Dial(ctx context.Context, addr string) (net.Conn, error) {
	host, port := d.split(addr)
	if host == "" {
		return d.connect(ctx, addr)
	}
	began := time.Now()
	n, answered, err := d.resolve(ctx, host)
	if err != nil {
		return nil, err
	}
	waited := time.Since(began)
	conn, err := d.connectAny(ctx, n, port, answered)
	if err == nil {
		return conn, nil
	}
	// If the lookup has failed, only remembered addresses were tried. They may be outdated, so the error names the lookup.
	if failed := d.lookupFailure(n); failed != nil {
		return nil, &LookupError{Host: host, Err: failed, Last: err}
	}
	// The error also names the lookup if ctx has ended, and the lookup took most of the time that the dial had.
	if ctx.Err() != nil && waited > max(time.Since(began)/2, headStart) {
		return nil, &LookupError{Host: host, Err: errLate, Last: err}
	}
	return nil, err
}

// split returns the host name and the port of an address. The name is "" if it needs no lookup.
func (d *Dialer) split(addr string) (host, port string) {
	host, port, _ = net.SplitHostPort(addr) // Connect reports an error
	if _, err := netip.ParseAddr(host); err == nil || (d.Network.Lookup == nil && d.Network.Connect != nil) {
		return "", port
	}
	return host, port
}

// connect connects to one address.
func (d *Dialer) connect(ctx context.Context, addr string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, TimeoutOf(ctx))
	defer cancel()
	return d.Network.WithDefaults().Connect(ctx, addr)
}

// attempt is the result of connecting to one address of a name.
type attempt struct {
	ip   string
	conn net.Conn
	err  error
}

// connectAny tries the addresses of a name, each in a goroutine of its own, and returns the first connection that
// succeeds. answered is closed when the pending lookup ends. The addresses of that answer are tried too, but connectAny
// does not wait for the lookup once all known addresses have failed.
func (d *Dialer) connectAny(ctx context.Context, n *name, port string, answered <-chan struct{}) (_ net.Conn, failure error) {
	ctx, cancel := context.WithCancel(ctx)
	results := make(chan attempt)
	running := 0
	defer func() {
		// Wait for the other attempts. They may still succeed, and nobody else would close their connections.
		cancel()
		for range running {
			if late := <-results; late.err == nil {
				_ = late.conn.Close() // it was never used
			}
		}
	}()
	var tried []string
	for {
		var stagger <-chan time.Time
		// The first address is tried even if ctx has ended. Otherwise the error would say that the name has no address.
		if ip := d.nextAddress(n, tried); ip != "" && (tried == nil || ctx.Err() == nil) {
			tried = append(tried, ip)
			running++
			stagger = time.After(staggerDelay)
			go func() {
				conn, err := d.connect(ctx, net.JoinHostPort(ip, port))
				results <- attempt{ip, conn, err}
			}()
		} else if running == 0 {
			return nil, cmp.Or[error](failure, &LookupError{Host: n.host, Err: errGone})
		}
		select {
		case result := <-results:
			running--
			if result.err == nil {
				// The addresses that were tried before this address have failed, or are slower.
				d.moveLast(n, tried[:slices.Index(tried, result.ip)]...)
				n.translated.Store(remoteIP(result.conn) != result.ip)
				return result.conn, nil
			}
			if failure == nil || rank(result.err) > rank(failure) {
				failure = result.err
			}
		case <-stagger:
		case <-answered:
			answered = nil
		}
	}
}

// Close ends the pending lookups, and waits for them. Later dials use no name server.
func (d *Dialer) Close() {
	d.mu.Lock()
	d.closed = true
	for _, n := range d.names {
		n.cancel()
	}
	d.mu.Unlock()
	d.lookups.Wait()
}
