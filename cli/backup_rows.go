package cli

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/cli/internal/screen"
	"github.com/quorate/quorate/cli/internal/settings"
	"github.com/quorate/quorate/internal/text/progress"
	"github.com/quorate/quorate/node"
)

func (p *program) backupRowsCommand() *cobra.Command {
	var flags unpackFlags
	var tables []string
	cmd := &cobra.Command{
		Use:   "rows FILE|LOCATION",
		Short: "Print the rows in a backup as JSON lines",
		Long: `Print the rows of all tables in a backup to standard output, one JSON line per row.
You can edit the lines and pass them to restore to create a new cluster, or to
rows restore to put rows back into a running one. The first line contains the users and
their password hashes. With --table, only the rows of those tables are printed.

Use - for standard input. LOCATION has the same meaning as for restore. The state is unpacked
into --temp-dir or TMPDIR.`,
		Example: "  " + p.Name + " backup - | " + p.Name + " backup rows - > rows.json",
		Args:    settings.OneFile,
		RunE: func(cmd *cobra.Command, words []string) error {
			if slices.Contains(tables, "") {
				return failure.Usage("--table is empty")
			}
			screen.KeepPrivate(p.Out)
			return p.withBackup(cmd, words[0], flags, func(ctx context.Context, config node.Config, file io.Reader, meter *progress.Meter) error {
				out := &screen.InterruptibleWriter{Context: ctx, To: p.MeteredOutput(meter, "writing rows")}
				if tables != nil {
					return node.ExportTables(p.Service, config, file, out, tables...)
				}
				return node.ExportRows(p.Service, config, file, out)
			})
		},
	}
	cmd.Flags().StringArrayVar(&tables, "table", nil, "print only the rows of this table; repeat the flag for several")
	flags.addTo(cmd, "print")
	flags.addSuspectFlag(cmd)
	return cmd
}

// printRestoredRows describes a restore of rows.
func (p *program) printRestoredRows(info node.BackupInfo, dir string) error {
	text := fmt.Sprintf("stored %d rows in %s: start this node with serve, and the others with --join\n", info.Keys, screen.Absolute(dir))
	if info.Users > 0 {
		text += fmt.Sprintf("stored %d users\n", info.Users)
	}
	if info.Expired > 0 {
		text += fmt.Sprintf("left out %d rows that have expired\n", info.Expired)
	}
	_, err := fmt.Fprint(p.Out, text)
	return failure.OfOutput(err)
}
