package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/backup"
	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/cli/internal/process"
	"github.com/quorate/quorate/cli/internal/screen"
	"github.com/quorate/quorate/cli/internal/settings"
	"github.com/quorate/quorate/node"
)

func (p *program) restoreCommand() *cobra.Command {
	var dir string
	var limit int
	var until moment
	var acceptSuspect bool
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

Exit code 6 means that the backup is suspect, which needs --accept-suspect, or that the
restored rows have duplicates in a unique index. To look at a backup, use backup open.

The original cluster is not affected, and its nodes cannot join the new cluster with
their existing data. serve --restore performs the same restore for init.`,
		Example: "  " + p.Name + " restore state.qbk --data-dir /var/lib/" + p.dirName() + "\n" +
			"  " + p.Name + " restore s3://backups/" + p.dirName() + " --until 2026-12-21T14:03:52Z --data-dir /var/lib/" + p.dirName(),
		GroupID: process.GroupServer,
		Args:    settings.OneFile,
		RunE: func(cmd *cobra.Command, words []string) error {
			if dir == "" {
				return failure.Usage("--data-dir is missing; it can also be set with %s", p.Variable("data-dir"))
			}
			if err := p.refuseMomentVariables(until, ""); err != nil {
				return err
			}
			file, err := p.openRestore(cmd.Context(), words[0], until)
			if err != nil {
				return failure.New("%v", err)
			}
			defer file.Close()
			if err := checkSuspect(file, acceptSuspect, acceptSuspectFlag); err != nil {
				return err
			}
			file = p.printWarning(file)
			p.shareWithService(dir)
			meter := p.ShowProgress(cmd)
			info, err := node.Restore(p.Service, node.Config{Dir: dir, ArgsBytesMax: limit, Log: p.warningLog(meter)}, meter.Reader("restoring", file))
			meter.Stop()
			if err != nil {
				return failure.New("%v", err)
			}
			if info.Cluster == "" { // there was no backup
				return cmp.Or(p.printRestoredRows(info, dir), checkDuplicates(info))
			}
			_, err = fmt.Fprintf(p.Out, "restored revision %d to %s: start this node with serve, and the others with --join\nthe last write is log entry %d of %s\n",
				info.Revision, screen.Absolute(dir), info.Index, info.LastWrite.Format(entryTime))
			return cmp.Or(failure.OfOutput(err), checkDuplicates(info))
		},
	}
	sizeLimitVar(cmd.Flags(), &limit)
	settings.PathVar(cmd.Flags(), &dir, "data-dir", "data directory of the first node")
	cmd.Flags().Var(&until, "until", untilHelp)
	cmd.Flags().StringVar(&until.History, "history", "", historyHelp)
	cmd.Flags().BoolVar(&acceptSuspect, acceptSuspectFlag, false, acceptSuspectHelp)
	return cmd
}

const (
	acceptSuspectFlag = "accept-suspect"
	acceptSuspectHelp = "use a backup although a member may have had damaged rows when it was made"
)

// checkSuspect refuses a state that may have wrong rows, unless a flag has accepted that.
func checkSuspect(state io.Reader, accepted bool, flag string) error {
	if r, ok := state.(*backup.Reader); ok && r.Warning() != "" && !accepted {
		return conflict("%s; to use it all the same, add --%s", r.Warning(), flag)
	}
	return nil
}

// checkDuplicates returns the failure of a restore that has stored duplicates in a unique index.
func checkDuplicates(info node.BackupInfo) error {
	if info.Duplicates == 0 {
		return nil
	}
	return conflict("the directory is complete, but %d rows have the key of another row in a unique index, so lookups of those keys fail: "+
		"start the node, and change or delete the rows that status names", info.Duplicates)
}

// restoreFrom returns the node.Config.Restore for openRestore, and its RestoreFrom; nil if from is "".
//
// When ctx ends, the restore fails with the error of ctx. The node takes context.Canceled for a clean stop.
func (p *program) restoreFrom(ctx context.Context, from string, until moment, acceptSuspect bool) (open func() (io.ReadCloser, error), name string) {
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
		if err != nil {
			return nil, err
		}
		if err := checkSuspect(state, acceptSuspect, "restore-"+acceptSuspectFlag); err != nil {
			return nil, errors.Join(err, state.Close())
		}
		return state, nil
	}, name
}

// refuseMomentVariables fails if a restore is about to ignore the moment in a variable that is named after a setting of serve. The
// new cluster would begin with the very damage that the restore is meant to undo. prefix begins the flags of the command.
func (p *program) refuseMomentVariables(until moment, prefix string) error {
	for name, isGiven := range map[string]bool{"until": until.String() != "", "history": until.History != ""} {
		if variable := p.Variable("restore-" + name); !isGiven && os.Getenv(variable) != "" {
			return failure.Usage("%s does not choose the moment of a restore: unset it, and use --%s%s instead", variable, prefix, name)
		}
	}
	return nil
}

// openRestore opens what a cluster is restored from: a backup, or the newest one in a location with regular
// backups and the log after it, in both cases as of before a moment.
func (p *program) openRestore(ctx context.Context, from string, until moment) (io.ReadCloser, error) {
	if !holdsBackups(from) {
		if until != (moment{}) {
			return nil, cmp.Or(p.CheckLocation(from), fmt.Errorf("%s is not a directory or s3://BUCKET/PREFIX with regular backups, which a point-in-time restore needs", from))
		}
		return p.OpenFile(ctx, from)
	}
	state, err := p.openPoint(ctx, from, until)
	// A key that may only read one object cannot list.
	noPrefix := errors.Is(err, backup.ErrNoBackups) || errors.Is(err, fs.ErrPermission)
	if !noPrefix || until != (moment{}) || !process.NamesObject(from) {
		return state, err
	}
	object, objectErr := p.OpenObject(ctx, from)
	switch {
	case errors.Is(objectErr, fs.ErrNotExist):
		return nil, err
	case objectErr != nil:
		return nil, fmt.Errorf("%w; as a single backup: %v", err, objectErr)
	case object.Size() == 0: // some servers and tools show a folder so
		return nil, errors.Join(err, object.Close())
	}
	return object, nil
}

// openPoint opens the state before a moment in a location with regular backups.
func (p *program) openPoint(ctx context.Context, location string, until moment) (io.ReadCloser, error) {
	store, err := p.OpenStore(location, process.Encryption{})
	if err != nil {
		return nil, err
	}
	state, err := backup.OpenAt(ctx, store, p.Service.Name(), backup.Point(until))
	if err != nil {
		return nil, err
	}
	return state, nil
}

// holdsBackups reports whether a location is one with regular backups, and not a backup. In S3, it may turn out to be
// a backup all the same.
func holdsBackups(location string) bool {
	if strings.HasPrefix(location, process.S3Scheme) {
		return !strings.HasSuffix(location, ".qbk")
	}
	info, err := os.Stat(location)
	return err == nil && info.IsDir()
}
