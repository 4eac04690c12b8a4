package cli

import (
	"context"
	"errors"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/ops/monitor"
)

func (p *program) topCommand() *cobra.Command {
	nodes := p.newClientFlags()
	var count uint64
	cmd := &cobra.Command{
		Use:   "top",
		Short: "Monitor a cluster: what needs attention, members, locks and calls",
		Long: `Show the state of a cluster once a second, until interrupted. Calls are summed over
all reachable members. Charts and events cover the time since the command started.
A small terminal shows the most urgent lines; a pipe gets all lines.

Pass several addresses to --addr so that the command keeps running if a node fails.`,
		GroupID: groupClient,
		Args:    noWords,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := nodes.check(); err != nil {
				return err
			}
			screen := topScreen{program: p, flags: p.typedAccess(nodes, cmd.Flags())}
			return screen.run(cmd.Context(), nodes, count)
		},
	}
	nodes.addTo(cmd)
	cmd.Flags().Uint64VarP(&count, "count", "n", 0, "exit after this many refreshes; 0 for no limit")
	return cmd
}

// run prints one screen a second. Only the first must be answered.
func (t *topScreen) run(ctx context.Context, nodes *clientFlags, count uint64) error {
	_, status, err := nodes.readStatus(ctx, nodes.timeout)
	if err != nil {
		return err
	}
	restore, clears := enableEscapes(t.program.out)
	defer restore()
	var m monitor.Monitor
	t.view = m.Observe(time.Now(), status)
	ticker := time.NewTicker(time.Second)
	defer ticker.Stop()
	for shown := uint64(0); shown < count || count == 0; shown++ {
		select {
		case <-ticker.C:
		case <-ctx.Done():
		}
		_, status, err := nodes.readStatus(ctx, min(nodes.timeout, pollTimeout))
		if err == nil {
			t.view = m.Observe(time.Now(), status)
		} else {
			t.view = t.view.Unanswered(err)
		}
		if shown%locksEvery == 0 {
			t.updateLocks(ctx, nodes)
		}
		if ctx.Err() != nil {
			return nil
		}
		if err := t.print(t.program.out, nodes.output.value, clears); err != nil {
			return printed(err)
		}
	}
	return nil
}

// updateLocks asks for the locks, unless the query is certain to fail: it would count as a failed call.
func (t *topScreen) updateLocks(ctx context.Context, nodes *clientFlags) {
	p := t.program
	switch {
	case !p.hasBuiltIn("LEASE.OVERVIEW") || t.view.Status.Service != p.service.Name():
	case quorate.CodeOf(t.locks.err) == quorate.CodeForbidden:
	case t.view.Health == monitor.Down:
		t.locks = lockPanel{err: errors.New("the cluster cannot serve")}
	default:
		t.locks = readLocks(ctx, nodes)
	}
}

// typedAccess returns the flags of top that another command needs to reach the same cluster.
func (p *program) typedAccess(nodes *clientFlags, flags *pflag.FlagSet) string {
	typed := p.typedAddrs(nodes.addrs...)
	for _, name := range []string{"secret-file", "tls-ca", "username", "password-file"} {
		if f := flags.Lookup(name); f.Changed {
			typed += typedFlag(name, f.Value.String())
		}
	}
	return typed
}
