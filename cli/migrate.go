package cli

import (
	"fmt"
	"log/slog"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/cli/internal/process"
	"github.com/quorate/quorate/cli/internal/screen"
	"github.com/quorate/quorate/cli/internal/settings"
	"github.com/quorate/quorate/migrate"
)

// Stored(v0.1.0): this command converts the data directories of that release.

func (p *program) migrateCommand() *cobra.Command {
	var config migrate.Config
	var file string
	cmd := &cobra.Command{
		Use:   "migrate",
		Short: "Convert a data directory from Quorate release v0.1.0",
		Long: `Convert a data directory from Quorate release v0.1.0. Later releases need no conversion.

Stop all nodes of the cluster, run this command for each, and start them as before, in
any order. Once a majority is running, the cluster continues from the newest log among them.

The old data stays in the directory, which may grow to three times its size. If the command
fails or is interrupted, run it again.

The command replays the end of the old log, so the service's operations must still behave
as they did. Change them only after the migration.`,
		Example: "  " + p.Name + " migrate --data-dir /var/lib/" + p.dirName(),
		GroupID: process.GroupServer,
		Args:    settings.NoWords,
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if config.Dir, err = p.dataDirOfServe(config.Dir, file); err != nil {
				return err
			}
			meter := p.ShowProgress(cmd)
			config.Progress, config.Log = meter.Set, slog.New(slog.DiscardHandler)
			result, err := migrate.Directory(cmd.Context(), p.Service, config)
			meter.Stop()
			if err != nil {
				return failure.New("%v", err)
			}
			text := screen.Absolute(config.Dir) + " needs no migration\n"
			if result.Converted {
				text = "migrated " + screen.Absolute(config.Dir) + ": migrate the other nodes of the cluster, if there are any, and start all as before\n"
			}
			if result.OldData != "" {
				text += "the old data is in " + screen.Absolute(result.OldData) + ", and can be deleted once the cluster runs\n"
			}
			_, err = fmt.Fprint(p.Out, text)
			return failure.OfOutput(err)
		},
	}
	settings.PathVar(cmd.Flags(), &config.Dir, "data-dir", "data directory of a stopped node")
	settings.PathVar(cmd.Flags(), &file, settings.ConfigFlag, "serve configuration file from which to read data-dir")
	cmd.Flags().StringToStringVar(&config.RenameCounters, "rename-counters", nil, "OLD=NEW: rename counters that share a name with a table")
	return cmd
}

// dataDirOfServe returns the directory that serve uses with these values of --data-dir and --config.
func (p *program) dataDirOfServe(dir, file string) (string, error) {
	if dir == "" {
		flags := p.serveCommand().Flags()
		settings.UseNotation(flags)
		if err := flags.Set(settings.ConfigFlag, file); err != nil {
			return "", failure.Usage("--%s: %v", settings.ConfigFlag, err)
		}
		if err := settings.FromConfigFile(flags); err != nil {
			return "", err
		}
		dir = flags.Lookup("data-dir").Value.String()
	}
	if dir == "" {
		return "", failure.Usage("--data-dir is missing; it can also be set with %s", p.Variable("data-dir"))
	}
	return dir, nil
}
