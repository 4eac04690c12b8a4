package cli

import (
	"context"
	"time"
)

// OnVirtualTime makes a command connect through a network in memory, and wait without the timers of
// the operating system.
func OnVirtualTime(connect connectFunc) Option {
	return newOption(func(p *program) {
		p.network.Network.Connect = connect
		p.sleep = time.Sleep
	})
}

// WithLookup gives the network of OnVirtualTime a name server.
func WithLookup(lookup func(ctx context.Context, host string) ([]string, error)) Option {
	return newOption(func(p *program) { p.network.Network.Lookup = lookup })
}
