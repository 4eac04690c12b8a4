package cli

import (
	"context"
	"io"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/cli/internal/settings"
	"github.com/quorate/quorate/internal/text/progress"
	"github.com/quorate/quorate/node"
)

func (p *program) backupOpenCommand() *cobra.Command {
	s := serverFlags{program: p}
	flags := unpackFlags{acceptSuspect: true} // it is opened to be examined
	cmd := &cobra.Command{
		Use:   "open FILE|LOCATION",
		Short: "Serve a backup as a frozen node, which does nothing by itself",
		Long: `Serve a backup, or with --until a moment of it, as a frozen node on this machine. It has
the dashboard, all queries and the rows commands, and the users of the backup.

Its clock stands at the time of the backup, so nothing expires. It runs no triggers,
tasks, backfills or backups. You can try a correction on it: what you write changes only
a copy in --temp-dir or TMPDIR, which is deleted when the command ends.`,
		Example: "  " + p.Name + " backup open monday.qbk\n  " + p.Name + " backup open s3://backups/" + p.dirName() + " --until 2026-12-21T14:03:52Z",
		Args:    settings.OneFile,
		RunE: func(cmd *cobra.Command, words []string) error {
			flags.sizeLimit = s.config.ArgsBytesMax
			s.endsWithTerminal = true // withBackup catches that signal, and removes the copy
			s.listening = s.greet
			return p.withBackup(cmd, words[0], flags, func(ctx context.Context, config node.Config, file io.Reader, meter *progress.Meter) error {
				config.Frozen, s.config.Dir = true, config.Dir
				if _, err := s.serverConfig(); err != nil { // before a long restore
					return err
				}
				if _, err := node.Restore(p.Service, config, file); err != nil {
					return err
				}
				meter.Stop()
				return s.run(ctx)
			})
		},
	}
	s.config = node.Config{Alone: true, AloneAfter: -1, Frozen: true}
	s.addPortsTo(cmd, settings.DefaultPeer, settings.DefaultHTTP, settings.DefaultRESP)
	flags.addMomentTo(cmd, "open")
	s.logs.AddTo(cmd, "warn")
	return cmd
}
