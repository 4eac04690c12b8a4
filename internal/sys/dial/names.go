package dial

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync/atomic"
	"time"
)

const (
	// namesMax bounds the names that a Dialer remembers, and so its pending lookups: twice the 128 addresses of a client.
	namesMax = 256
	// addrsMax bounds the addresses of a name, and those of one dial: 9 voters and their standbys, with IPv4 and IPv6.
	addrsMax = 32
	// retryInterval is how long a lookup is not repeated unless the name is dialed.
	retryInterval = 10 * time.Second
)

// name is what a Dialer knows of a host name.
type name struct {
	host string
	// addrs is the last answer. avoided holds those of them that have failed, in the order of their last failures.
	addrs, avoided []string
	// err is the error of the last lookup that has ended.
	err error
	// translated is true if connections report another address than was dialed, as behind some load balancers.
	translated atomic.Bool
	// done is closed when the pending lookup ends; nil if there is none. began and cancel belong to the newest lookup.
	done   chan struct{}
	began  time.Time
	cancel context.CancelFunc
}

// resolve begins a lookup, and returns when the name has an address. answered is closed when that lookup ends.
func (d *Dialer) resolve(ctx context.Context, host string) (n *name, answered <-chan struct{}, err error) {
	d.mu.Lock()
	n = d.nameOf(host)
	d.startLookup(n)
	answered, known, patience := n.done, len(n.addrs) > 0, headStart-time.Since(n.began)
	d.mu.Unlock()
	if known && d.NoHeadStart {
		return n, answered, nil
	}
	var impatient <-chan time.Time
	if known {
		impatient = time.After(patience)
	}
	if answered != nil {
		select {
		case <-answered:
			answered = nil
		case <-impatient:
		case <-ctx.Done():
		}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(n.addrs) == 0 {
		return nil, nil, &LookupError{Host: host, Err: cmp.Or(n.err, errPending)}
	}
	return n, answered, nil
}

// nameOf returns the entry of a host. A new entry may replace the one with the oldest lookup. d.mu must be held.
func (d *Dialer) nameOf(host string) *name {
	if n := d.names[host]; n != nil {
		return n
	}
	if d.names == nil {
		d.names = make(map[string]*name)
	}
	if len(d.names) == namesMax {
		oldest := slices.MinFunc(slices.Collect(maps.Values(d.names)), func(a, b *name) int { return a.began.Compare(b.began) })
		oldest.cancel()
		delete(d.names, oldest.host)
	}
	d.names[host] = &name{host: host, cancel: func() {}}
	return d.names[host]
}

// startLookup begins a lookup unless one is pending. d.mu must be held.
func (d *Dialer) startLookup(n *name) {
	if n.done != nil || d.closed {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	n.done, n.began, n.cancel = make(chan struct{}), time.Now(), cancel
	d.lookups.Go(func() {
		defer cancel()
		addrs, err := d.Network.WithDefaults().Lookup(ctx, n.host)
		d.mu.Lock()
		defer d.mu.Unlock()
		if n.err = err; err == nil {
			n.addrs = slices.Clone(addrs[:min(len(addrs), addrsMax)])
			n.avoided = slices.DeleteFunc(n.avoided, func(ip string) bool { return !slices.Contains(n.addrs, ip) })
		}
		close(n.done)
		n.done = nil
	})
}

// lookupFailure returns the error of the last lookup.
func (d *Dialer) lookupFailure(n *name) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return n.err
}

// nextAddress returns the address to try after some others; "" if there is none.
func (d *Dialer) nextAddress(n *name, tried []string) string {
	d.mu.Lock()
	defer d.mu.Unlock()
	others := slices.DeleteFunc(slices.Clone(n.addrs), func(ip string) bool { return slices.Contains(n.avoided, ip) })
	for _, ip := range append(others, n.avoided...) {
		if !slices.Contains(tried, ip) && len(tried) < addrsMax {
			return ip
		}
	}
	return ""
}

// moveLast makes later dials try some addresses after the others.
func (d *Dialer) moveLast(n *name, ips ...string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, ip := range ips {
		if slices.Contains(n.addrs, ip) {
			n.avoided = append(without(n.avoided, ip), ip)
		}
	}
}

func without(ips []string, ip string) []string {
	return slices.DeleteFunc(ips, func(other string) bool { return other == ip })
}

// withName calls use with the entry for an address while d.mu is held, unless the address needs no lookup.
func (d *Dialer) withName(addr string, use func(*name)) {
	if host, _ := d.split(addr); host != "" {
		d.mu.Lock()
		defer d.mu.Unlock()
		use(d.nameOf(host))
	}
}

// Prepare looks up an address that has never resolved, so that its first dial needs no name server. It does not wait.
func (d *Dialer) Prepare(addr string) {
	d.withName(addr, func(n *name) {
		if len(n.addrs) == 0 && time.Since(n.began) >= retryInterval {
			d.startLookup(n)
		}
	})
}

// Avoid notes that a connection to addr has led to a server that is silent, or is the wrong one. Later dials try the other
// addresses first. If the name no longer exists, they do not use that address again.
func (d *Dialer) Avoid(addr string, conn net.Conn) {
	d.withName(addr, func(n *name) {
		ip := remoteIP(conn)
		n.avoided = without(n.avoided, ip)
		if IsNotFound(n.err) {
			n.addrs = without(n.addrs, ip)
		} else if slices.Contains(n.addrs, ip) {
			n.avoided = append(n.avoided, ip)
		}
	})
}

// HasMoved reports whether a name server has said that addr no longer leads to the other end of a connection. It repeats
// a lookup that is no longer recent, and does not wait for it. A busy connection is never dialed again, so a corrected name
// would otherwise go unnoticed.
func (d *Dialer) HasMoved(addr string, conn net.Conn) (moved bool) {
	d.withName(addr, func(n *name) {
		if time.Since(n.began) >= retryInterval {
			d.startLookup(n)
		}
		moved = len(n.addrs) > 0 && !slices.Contains(n.addrs, remoteIP(conn))
	})
	return moved
}

// IsConfirmed reports whether Confirm would return nil without waiting.
func (d *Dialer) IsConfirmed(addr string, conn net.Conn) bool {
	_, doubt := d.doubt(addr, conn)
	return doubt == nil
}

// Confirm returns nil if a name server says that addr leads to the other end of a new connection, or if addr needs no lookup.
// It waits for the lookup of that dial as long as for a connection.
func (d *Dialer) Confirm(ctx context.Context, addr string, conn net.Conn) error {
	pending, doubt := d.doubt(addr, conn)
	if doubt != nil && pending != nil {
		select {
		case <-pending:
			_, doubt = d.doubt(addr, conn)
		case <-time.After(TimeoutOf(ctx)):
		case <-ctx.Done():
		}
	}
	if doubt == nil {
		return nil
	}
	host, _ := d.split(addr)
	return &LookupError{Host: host, Err: doubt, Last: fmt.Errorf("%s may belong to another server now", remoteIP(conn))}
}

// doubt returns why the other end of a new connection is only a remembered address, and the pending lookup, if any.
func (d *Dialer) doubt(addr string, conn net.Conn) (pending <-chan struct{}, doubt error) {
	d.withName(addr, func(n *name) {
		pending = n.done
		switch {
		case n.err != nil:
			doubt = n.err
		case pending != nil:
			// Each dial begins or joins a lookup. So if none is pending, the last answer is newer than the dial.
			doubt = errPending
		case !slices.Contains(n.addrs, remoteIP(conn)) && !n.translated.Load():
			doubt = errMoved
		}
	})
	return pending, doubt
}

func remoteIP(conn net.Conn) string {
	ip, _, _ := net.SplitHostPort(conn.RemoteAddr().String()) // "" is in no answer
	return ip
}

// Count returns the number of addresses behind addr, or 0 if it does not resolve. It waits as Dial does.
func (d *Dialer) Count(ctx context.Context, addr string) int {
	host, _ := d.split(addr)
	if host == "" {
		return 1
	}
	n, _, err := d.resolve(ctx, host)
	if err != nil {
		return 0
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(n.addrs)
}

// Unresolved returns a *LookupError if the first lookup for addr is pending or the last one has failed, and otherwise nil.
// It explains a dial for which the caller has stopped waiting.
func (d *Dialer) Unresolved(addr string) (err error) {
	d.withName(addr, func(n *name) {
		if n.err != nil || n.done != nil && len(n.addrs) == 0 {
			err = &LookupError{Host: n.host, Err: cmp.Or(n.err, errPending)}
		}
	})
	return err
}
