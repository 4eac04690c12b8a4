package cli

import (
	"context"
	"time"

	"github.com/quorate/quorate/cli/internal/remote"
)

// OnVirtualTime makes a command connect through a network in memory, and wait without the timers of
// the operating system.
func OnVirtualTime(connect remote.ConnectFunc) Option {
	return newOption(func(p *program) {
		p.Network.Network.Connect = connect
		p.sleep = time.Sleep
	})
}

// WithLookup gives the network of OnVirtualTime a name server.
func WithLookup(lookup func(ctx context.Context, host string) ([]string, error)) Option {
	return newOption(func(p *program) { p.Network.Network.Lookup = lookup })
}
