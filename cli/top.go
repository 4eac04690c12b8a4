package cli

import (
	"context"
	"errors"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/cli/internal/process"
	"github.com/quorate/quorate/cli/internal/remote"
	"github.com/quorate/quorate/cli/internal/screen"
	"github.com/quorate/quorate/cli/internal/settings"
	"github.com/quorate/quorate/internal/ops/monitor"
)

func (p *program) topCommand() *cobra.Command {
	nodes := p.NewClientFlags()
	var count uint64
	cmd := &cobra.Command{
		Use:   "top",
		Short: "Monitor a cluster: what needs attention, members, locks and calls",
		Long: `Show the state of a cluster once a second, until interrupted. Calls are summed over
all reachable members. Charts and events cover the time since the command started.
A small terminal shows the most urgent lines; a pipe gets all lines.

Pass several addresses to --addr so that the command keeps running if a node fails.`,
		GroupID: process.GroupClient,
		Args:    settings.NoWords,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := nodes.Check(); err != nil {
				return err
			}
			screen := topScreen{program: p, flags: p.typedAccess(nodes, cmd.Flags())}
			return screen.run(cmd.Context(), nodes, count)
		},
	}
	nodes.AddTo(cmd)
	cmd.Flags().Uint64VarP(&count, "count", "n", 0, "exit after this many refreshes; 0 for no limit")
	return cmd
}

// run prints one screen a second. Only the first must be answered.
func (t *topScreen) run(ctx context.Context, nodes *remote.Flags, count uint64) error {
	_, status, err := nodes.ReadStatus(ctx, nodes.Timeout)
	if err != nil {
		return err
	}
	restore, clears := screen.EnableEscapes(t.program.Out)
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
		_, status, err := nodes.ReadStatus(ctx, min(nodes.Timeout, remote.PollTimeout))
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
		if err := t.print(t.program.Out, nodes.Output.Value, clears); err != nil {
			return failure.OfOutput(err)
		}
	}
	return nil
}

// updateLocks asks for the locks, unless the query is certain to fail: it would count as a failed call.
func (t *topScreen) updateLocks(ctx context.Context, nodes *remote.Flags) {
	p := t.program
	switch {
	case p.locks == nil || t.view.Status.Service != p.Service.Name():
	case quorate.CodeOf(t.locks.err) == quorate.CodeForbidden:
	case t.view.Health == monitor.Down:
		t.locks = lockPanel{err: errors.New("the cluster cannot serve")}
	default:
		t.locks = p.readLocks(ctx, nodes)
	}
}

// typedAccess returns the flags of top that another command needs to reach the same cluster.
func (p *program) typedAccess(nodes *remote.Flags, flags *pflag.FlagSet) string {
	typed := p.TypedAddrs(nodes.Addrs...)
	for _, name := range []string{"secret-file", "tls-ca", "username", "password-file"} {
		if f := flags.Lookup(name); f.Changed {
			typed += screen.TypedFlag(name, f.Value.String())
		}
	}
	return typed
}
