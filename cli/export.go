package cli

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/internal/ops/dump"
	"github.com/quorate/quorate/internal/sys/atomicfile"
)

func exportCommand(p *process) *cobra.Command {
	nodes := p.newClientFlags()
	cmd := &cobra.Command{
		Use:   "export FILE",
		Short: "Export all keys as JSON lines",
		Long: `Export all keys with their values and expiries, as JSON lines that import
accepts. POST /put also accepts the line of a string or an integer. A key of another
database than 0 has the field db. Use - for standard output.

Each key is read atomically, but the export is not a consistent snapshot: use backup for that.
A collection larger than a few megabytes is read in parts. If the elements of such a list
keep moving, the command skips it, reports it, and exits with an error.
With --stale, a node exports its own state even if there is no majority.`,
		Example: "  " + p.name + " export - | jq -r .key",
		GroupID: groupClient,
		Args:    oneFile,
		RunE: func(cmd *cobra.Command, words []string) error {
			ctx := cmd.Context()
			if words[0] == stdio {
				keepPrivate(p.out)
			} else {
				var stop context.CancelFunc
				ctx, stop = p.untilHangup(ctx)
				defer stop()
			}
			s, err := nodes.open(ctx)
			if err != nil {
				return err
			}
			defer s.close()
			meter := p.showProgress(cmd)
			defer meter.Stop()
			left := newOmissions(p, nodes, meter)
			if words[0] == stdio {
				err = exportKeys(s, p.meteredOutput(meter, "exporting"), left)
			} else {
				err = atomicfile.Write(words[0], func(to io.Writer) error { return exportKeys(s, meter.Writer("exporting", to), left) })
			}
			if err != nil {
				return asFailure(err)
			}
			if left.count > 0 {
				return left.failure("the export is incomplete: all other keys were written")
			}
			return nil
		},
	}
	nodes.addTo(cmd)
	nodes.staleFlag(cmd)
	return cmd
}

func dumpCluster(s *session, left *omissions) dump.Cluster {
	return dump.Cluster{Executor: s.client, Timeout: s.flags.timeout, Omit: left.add}
}

// exportKeys writes all keys.
func exportKeys(s *session, to io.Writer, left *omissions) error {
	err := dumpCluster(s, left).Export(s.ctx, to, time.Duration(s.flags.stale))
	if call, ok := errors.AsType[*dump.CallError](err); ok {
		return s.outcome(false, call.Err)
	}
	return err
}
