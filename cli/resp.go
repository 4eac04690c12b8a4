package cli

import (
	"github.com/spf13/cobra"

	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/cli/internal/settings"
)

// respFlags is the flags of the Redis protocol.
type respFlags struct {
	addr       string
	maxClients uint64
}

func (r *respFlags) addTo(cmd *cobra.Command, addr string) {
	flags := cmd.Flags()
	flags.StringVar(&r.addr, "resp", addr, "listen address for the Redis protocol; empty to disable")
	flags.Uint64Var(&r.maxClients, "resp-max-clients", 10_000, "maximum number of Redis connections")
}

// check returns an error for invalid flags.
func (r *respFlags) check() error {
	if r.addr == "" {
		return nil
	}
	if err := settings.CheckAddress(r.addr, settings.DefaultRESP); err != nil {
		return failure.Usage("--resp: %v", err)
	}
	if r.maxClients == 0 || r.maxClients > 1<<20 {
		return failure.Usage("--resp-max-clients is %d: must be from 1 to %d", r.maxClients, 1<<20)
	}
	return nil
}
