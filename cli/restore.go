package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/backup"
	"github.com/quorate/quorate/node"
)

func (p *program) restoreCommand() *cobra.Command {
	var dir string
	var limit int
	var until moment
	cmd := &cobra.Command{
		Use:   "restore FILE|LOCATION",
		Short: "Start a new cluster from a backup",
		Long: `Initialize a new cluster's first node from a backup, in an empty data directory. Then
start this node with serve, and the others with serve --join and empty directories. FILE
can be - for standard input, and can also contain the output of backup rows.

LOCATION is a directory or s3://BUCKET/PREFIX that holds regular backups (serve --backup-to).
By default, the newest state is restored. --until restores the state before a log entry or
a time, from the cluster that was live then. If several histories match, the command lists
them and changes nothing: choose one with --history. backup list LOCATION shows what can be
restored, and backup log LOCATION lists the entries.

The original cluster is not affected, and its nodes cannot join the new cluster with
their existing data. serve --restore performs the same restore for init.`,
		Example: "  " + p.name + " restore state.qbk --data-dir /var/lib/" + p.dirName() + "\n" +
			"  " + p.name + " restore s3://backups/" + p.dirName() + " --until 2026-12-21T14:03:52Z --data-dir /var/lib/" + p.dirName(),
		GroupID: groupServer,
		Args:    oneFile,
		RunE: func(cmd *cobra.Command, words []string) error {
			if dir == "" {
				return usage("--data-dir is missing; it can also be set with %s", p.variable("data-dir"))
			}
			if err := p.refuseMomentVariables(until, ""); err != nil {
				return err
			}
			file, err := p.openRestore(cmd.Context(), words[0], until)
			if err != nil {
				return failed("%v", err)
			}
			defer file.Close()
			file = p.printWarning(file)
			p.shareWithService(dir)
			meter := p.showProgress(cmd)
			info, err := node.Restore(p.service, node.Config{Dir: dir, ArgsBytesMax: limit, Log: p.warningLog(meter)}, meter.Reader("restoring", file))
			meter.Stop()
			if err != nil {
				return failed("%v", err)
			}
			if info.Cluster == "" { // there was no backup
				return p.printRestoredRows(info, dir)
			}
			_, err = fmt.Fprintf(p.out, "restored revision %d to %s: start this node with serve, and the others with --join\nthe last write is log entry %d of %s\n",
				info.Revision, absolute(dir), info.Index, info.LastWrite.Format(entryTime))
			return printed(err)
		},
	}
	sizeLimitVar(cmd.Flags(), &limit)
	pathVar(cmd.Flags(), &dir, "data-dir", "data directory of the first node")
	cmd.Flags().Var(&until, "until", untilHelp)
	cmd.Flags().StringVar(&until.History, "history", "", historyHelp)
	return cmd
}

// restoreFrom returns the node.Config.Restore for openRestore, and its RestoreFrom; nil if from is "".
//
// When ctx ends, the restore fails with the error of ctx. The node takes context.Canceled for a clean stop.
func (p *program) restoreFrom(ctx context.Context, from string, until moment) (open func() (io.ReadCloser, error), name string) {
	if from == "" {
		return nil, ""
	}
	name = strings.TrimRight(strings.TrimPrefix(from, "./"), "/")
	if text := until.String(); text != "" {
		name += " until " + text
	}
	if until.History != "" {
		name += " in history " + until.History
	}
	return func() (io.ReadCloser, error) {
		state, err := p.openRestore(ctx, from, until)
		if errors.Is(err, backup.ErrNoBackups) || errors.Is(err, fs.ErrNotExist) {
			err = fmt.Errorf("%w; check the location and its mount, or omit --restore if the cluster is to begin empty", err)
		}
		return state, err
	}, name
}
