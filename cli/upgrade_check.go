package cli

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/cli/internal/settings"
	"github.com/quorate/quorate/internal/text/progress"
	"github.com/quorate/quorate/node"
)

func (p *program) upgradeCheckCommand() *cobra.Command {
	var flags unpackFlags
	cmd := &cobra.Command{
		Use:   "check FILE|LOCATION",
		Short: "Rehearse this release on a backup",
		Long: `Check that this release can run on the data in a backup, and try its migrations and
backfills on all rows. The command fails if serve would refuse the data, if one of those fails
for a row, if the function of an index fails or has changed, if a unique index has
duplicates, or if a check refuses a row. It names the table and the rows. It contacts no node,
and does not change the backup.

A table with rows that this release omits is only reported, since its rows are kept.

FILE and LOCATION have the same meaning as for restore. The state is unpacked into
--temp-dir or TMPDIR.`,
		Example: "  " + p.Name + " backup - | " + p.Name + " upgrade check -",
		Args:    settings.OneFile,
		RunE: func(cmd *cobra.Command, words []string) error {
			return p.withBackup(cmd, words[0], flags, func(ctx context.Context, config node.Config, file io.Reader, meter *progress.Meter) error {
				rows, err := node.CheckBackup(ctx, p.Service, config, file)
				meter.Stop()
				if err != nil {
					return failure.New("%v", err)
				}
				_, err = fmt.Fprintf(p.Out, "this release can run on the data; rows tried: %d\n", rows)
				return failure.OfOutput(err)
			})
		},
	}
	flags.addTo(cmd, "check")
	flags.acceptSuspect = true // the check stores nothing
	return cmd
}
