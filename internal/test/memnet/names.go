package memnet

import (
	"context"
	"net"
	"sync"
	"time"
)

// Names is a name server. Its answers are the names of hosts. The zero value knows no name.
type Names struct {
	mu     sync.Mutex // guards the fields below
	byName map[string][]string
	delay  time.Duration
	dead   bool
}

// Set replaces the hosts behind a name. Without hosts, the name does not exist.
func (n *Names) Set(name string, hosts ...string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.byName == nil {
		n.byName = make(map[string][]string)
	}
	n.byName[name] = hosts
}

// Fail delays each later lookup. If dead is true, the lookup then fails.
func (n *Names) Fail(delay time.Duration, dead bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.delay, n.dead = delay, dead
}

// Lookup returns the hosts behind a name, with the errors of package net.
func (n *Names) Lookup(ctx context.Context, name string) ([]string, error) {
	n.mu.Lock()
	hosts, delay, dead := n.byName[name], n.delay, n.dead
	n.mu.Unlock()
	if err := sleep(ctx, delay); err != nil || dead {
		return nil, &net.DNSError{Name: name, Err: "i/o timeout", IsTimeout: true}
	}
	if len(hosts) == 0 {
		return nil, &net.DNSError{Name: name, Err: "no such host", IsNotFound: true}
	}
	return hosts, nil
}
