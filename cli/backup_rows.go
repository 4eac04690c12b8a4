package cli

import (
	"os"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/node"
)

func (p *program) backupRowsCommand() *cobra.Command {
	var until moment
	cmd := &cobra.Command{
		Use:   "rows FILE|PLACE",
		Short: "Write the rows in a backup as lines of JSON",
		Long: `Write the rows of all tables in a backup to standard output, each as a line of JSON.
restore makes a new cluster of such lines, which may be edited before.

- stands for standard input, and PLACE is as for restore. The state is unpacked to the
directory for temporary files meanwhile, which TMPDIR changes.`,
		Example: "  " + p.name + " backup - | " + p.name + " backup rows - > rows.json",
		Args:    oneFile,
		RunE: func(cmd *cobra.Command, words []string) error {
			file, err := p.openRestore(cmd.Context(), words[0], until)
			if err != nil {
				return failed("%v", err)
			}
			defer file.Close()
			dir, err := os.MkdirTemp("", p.dirName()+"-rows")
			if err != nil {
				return failed("%v", err)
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
	return cmd
}
