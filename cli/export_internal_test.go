package cli

import (
	"context"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/cli/internal/kvcommands"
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

// wholeProgram returns a program with the commands of package kvcli, whose service includes kv.Service.
func wholeProgram(service *quorate.Service) *program {
	p := newProgram(service, "quorate", nil, nil, nil)
	p.KVCommands = kvcommands.All
	return p
}
