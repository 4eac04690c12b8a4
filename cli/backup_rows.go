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
		Short: "Write the rows in a backup as lines of JSON",
		Long: `Write the rows of all tables in a backup to standard output, each as a line of JSON.
restore makes a new cluster of such lines, which may be edited before. The first line has
the users, with the hashes of their passwords.

- stands for standard input, and PLACE is as for restore. The state is unpacked to the
directory for temporary files meanwhile, which --temp-dir or TMPDIR changes.`,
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
	cmd.Flags().Var(&until, "until", "write the state before this log entry or time")
	cmd.Flags().StringVar(&until.History, "history", "", historyHelp)
	pathVar(cmd.Flags(), &tempDir, "temp-dir", "directory with room for the unpacked state (default: that of the system)")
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
