package cli

import (
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/node"
)

// unpackFlags are the flags of the commands that unpack a backup into a temporary directory.
type unpackFlags struct {
	until     moment
	tempDir   string
	sizeLimit int
}

// addTo adds the flags to a command. The verb says what the command does with the state.
func (f *unpackFlags) addTo(cmd *cobra.Command, verb string) {
	cmd.Flags().Var(&f.until, "until", verb+" the state before this log entry or time")
	cmd.Flags().StringVar(&f.until.History, "history", "", historyHelp)
	sizeLimitVar(cmd.Flags(), &f.sizeLimit)
	pathVar(cmd.Flags(), &f.tempDir, "temp-dir", "directory with enough space for the unpacked state (default: the system's temporary directory)")
}

// withBackup opens a backup, and calls use with it and a temporary data directory.
func (p *program) withBackup(cmd *cobra.Command, source string, flags unpackFlags, use func(node.Config, io.Reader) error) error {
	file, err := p.openRestore(cmd.Context(), source, flags.until)
	if err != nil {
		return failed("%v", err)
	}
	defer file.Close()
	file = p.printWarning(file)
	dir, err := os.MkdirTemp(flags.tempDir, p.dirName()+"-"+cmd.Name())
	if err != nil {
		return failed("create a directory for the unpacked state: %v; name a writable one with --temp-dir", err)
	}
	defer removeTemporary(dir)
	return use(node.Config{Dir: dir, ArgsBytesMax: flags.sizeLimit}, file)
}
