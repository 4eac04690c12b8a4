package cli

import (
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/node"
)

func (p *program) backupRowsCommand() *cobra.Command {
	var until moment
	var tempDir string
	cmd := &cobra.Command{
		Use:   "rows FILE|PLACE",
		Short: "Print the rows in a backup as JSON lines",
		Long: `Print the rows of all tables in a backup to standard output, one JSON line per row.
You can edit the lines and pass them to restore to create a new cluster. The first line
contains the users and their password hashes.

Use - for standard input. PLACE has the same meaning as for restore. The state is unpacked
into a temporary directory, which you can choose with --temp-dir or TMPDIR.`,
		Example: "  " + p.name + " backup - | " + p.name + " backup rows - > rows.json",
		Args:    oneFile,
		RunE: func(cmd *cobra.Command, words []string) error {
			file, err := p.openRestore(cmd.Context(), words[0], until)
			if err != nil {
				return failed("%v", err)
			}
			defer file.Close()
			dir, err := os.MkdirTemp(tempDir, p.dirName()+"-rows")
			if err != nil {
				return failed("create a directory for the unpacked state: %v; name a writable one with --temp-dir", err)
			}
			defer removeTemporary(dir)
			meter := p.showProgress(cmd)
			defer meter.Stop()
			if err := node.ExportRows(p.service, node.Config{Dir: dir}, meter.Reader("unpacking", file), p.meteredOutput(meter, "writing rows")); err != nil {
				return failed("%v", err)
			}
			return nil
		},
	}
	cmd.Flags().Var(&until, "until", "print the state before this log entry or time")
	cmd.Flags().StringVar(&until.History, "history", "", historyHelp)
	pathVar(cmd.Flags(), &tempDir, "temp-dir", "directory with enough space for the unpacked state (default: the system's temporary directory)")
	return cmd
}

// printRestoredRows describes a restore of rows.
func (p *program) printRestoredRows(info node.BackupInfo, dir string) error {
	text := fmt.Sprintf("stored %d rows in %s: start this node with serve, and the others with --join\n", info.Keys, absolute(dir))
	if info.Users > 0 {
		text += fmt.Sprintf("stored %d users\n", info.Users)
	}
	if info.Expired > 0 {
		text += fmt.Sprintf("left out %d rows that have expired\n", info.Expired)
	}
	_, err := fmt.Fprint(p.out, text)
	return printed(err)
}
