package cli

import (
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/node"
)

func (p *program) upgradeCheckCommand() *cobra.Command {
	var until moment
	var tempDir string
	cmd := &cobra.Command{
		Use:   "check FILE|PLACE",
		Short: "Rehearse this release on a backup",
		Long: `Check that this release can run on the data in a backup, and try its migrations on all
rows. The command fails if serve would refuse the data, or if a migration fails for a row.
It names the table and the rows. It contacts no node, and does not change the backup.

FILE and PLACE have the same meaning as for restore. The state is unpacked into a temporary
directory, which you can choose with --temp-dir or TMPDIR.`,
		Example: "  " + p.name + " backup - | " + p.name + " upgrade check -",
		Args:    oneFile,
		RunE: func(cmd *cobra.Command, words []string) error {
			file, err := p.openRestore(cmd.Context(), words[0], until)
			if err != nil {
				return failed("%v", err)
			}
			defer file.Close()
			dir, err := os.MkdirTemp(tempDir, p.dirName()+"-check")
			if err != nil {
				return failed("create a directory for the unpacked state: %v; name a writable one with --temp-dir", err)
			}
			defer removeTemporary(dir)
			meter := p.showProgress(cmd)
			rows, err := node.CheckBackup(cmd.Context(), p.service, node.Config{Dir: dir}, meter.Reader("unpacking", file))
			meter.Stop()
			if err != nil {
				return failed("%v", err)
			}
			_, err = fmt.Fprintf(p.out, "this release can run on the data; rows tried: %d\n", rows)
			return printed(err)
		},
	}
	cmd.Flags().Var(&until, "until", "check the state before this log entry or time")
	cmd.Flags().StringVar(&until.History, "history", "", historyHelp)
	pathVar(cmd.Flags(), &tempDir, "temp-dir", "directory with enough space for the unpacked state (default: the system's temporary directory)")
	return cmd
}
