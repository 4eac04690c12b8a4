package kvcommands

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/cli/internal/process"
	"github.com/quorate/quorate/cli/internal/remote"
	"github.com/quorate/quorate/cli/internal/screen"
	"github.com/quorate/quorate/cli/internal/settings"
	"github.com/quorate/quorate/internal/ops/dump"
	"github.com/quorate/quorate/internal/sys/atomicfile"
)

func exportCommand(p *process.Process) *cobra.Command {
	nodes := p.NewClientFlags()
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
		Example: "  " + p.Name + " export - | jq -r .key",
		GroupID: process.GroupClient,
		Args:    settings.OneFile,
		RunE: func(cmd *cobra.Command, words []string) error {
			ctx := cmd.Context()
			if words[0] == settings.Stdio {
				screen.KeepPrivate(p.Out)
			} else {
				var stop context.CancelFunc
				ctx, stop = p.UntilHangup(ctx)
				defer stop()
			}
			s, err := nodes.Open(ctx)
			if err != nil {
				return err
			}
			defer s.Close()
			meter := p.ShowProgress(cmd)
			defer meter.Stop()
			left := newOmissions(p, nodes, meter)
			if words[0] == settings.Stdio {
				err = exportKeys(s, p.MeteredOutput(meter, "exporting"), left)
			} else {
				err = atomicfile.Write(words[0], func(to io.Writer) error { return exportKeys(s, meter.Writer("exporting", to), left) })
			}
			if err != nil {
				return failure.From(err)
			}
			if left.count > 0 {
				return left.failure("the export is incomplete: all other keys were written")
			}
			return nil
		},
	}
	nodes.AddTo(cmd)
	nodes.StaleFlag(cmd)
	return cmd
}

func dumpCluster(s *remote.Session, left *omissions) dump.Cluster {
	return dump.Cluster{Executor: s.Client, Timeout: s.Flags.Timeout, Omit: left.add}
}

// exportKeys writes all keys.
func exportKeys(s *remote.Session, to io.Writer, left *omissions) error {
	err := dumpCluster(s, left).Export(s.Context, to, time.Duration(s.Flags.Stale))
	if call, ok := errors.AsType[*dump.CallError](err); ok {
		return s.Outcome(false, call.Err)
	}
	return err
}
