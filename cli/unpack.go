package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/cli/internal/screen"
	"github.com/quorate/quorate/cli/internal/settings"
	"github.com/quorate/quorate/internal/text/progress"
	"github.com/quorate/quorate/node"
)

// unpackFlags are the flags of the commands that unpack a backup into a temporary directory.
type unpackFlags struct {
	until     moment
	tempDir   string
	sizeLimit int
	// acceptSuspect allows a backup that may have damaged rows.
	acceptSuspect bool
}

// AddTo adds the flags to a command. The verb says what the command does with the state.
func (f *unpackFlags) addTo(cmd *cobra.Command, verb string) {
	f.addMomentTo(cmd, verb)
	sizeLimitVar(cmd.Flags(), &f.sizeLimit)
}

// addSuspectFlag adds the flag of a command whose output may be stored or trusted.
func (f *unpackFlags) addSuspectFlag(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&f.acceptSuspect, acceptSuspectFlag, false, acceptSuspectHelp)
}

// addMomentTo is addTo for a command that has a size limit already.
func (f *unpackFlags) addMomentTo(cmd *cobra.Command, verb string) {
	cmd.Flags().Var(&f.until, "until", verb+" the state before this log entry or time")
	cmd.Flags().StringVar(&f.until.History, "history", "", historyHelp)
	settings.PathVar(cmd.Flags(), &f.tempDir, "temp-dir", "directory with enough space for the unpacked state (default: the system's temporary directory)")
}

// withBackup opens a backup, and calls use with it and a temporary data directory. The directory holds all data, so it is
// removed also after a signal, and after the reader of the output has ended, as head does.
func (p *program) withBackup(cmd *cobra.Command, source string, flags unpackFlags, use func(context.Context, node.Config, io.Reader, *progress.Meter) error) error {
	ctx, stop := p.UntilHangup(cmd.Context())
	defer stop()
	// While this signal is caught, a write to a closed pipe fails instead of ending the process.
	closedPipe := make(chan os.Signal, 1)
	signal.Notify(closedPipe, syscall.SIGPIPE)
	err := p.unpack(ctx, cmd, source, flags, use)
	signal.Stop(closedPipe)
	switch {
	case err == nil:
		return nil
	case errors.Is(err, syscall.EPIPE):
		_, _ = fmt.Fprintln(p.Out) // if that is standard output, the process now ends quietly, as other commands do
	case ctx.Err() != nil:
		return failure.New("interrupted")
	}
	return failure.From(err)
}

func (p *program) unpack(ctx context.Context, cmd *cobra.Command, source string, flags unpackFlags, use func(context.Context, node.Config, io.Reader, *progress.Meter) error) error {
	file, err := p.openRestore(ctx, source, flags.until)
	if err != nil {
		return err
	}
	defer file.Close()
	if err := checkSuspect(file, flags.acceptSuspect, acceptSuspectFlag); err != nil {
		return err
	}
	file = p.printWarning(file)
	dir, remove, err := newTempDir(flags.tempDir)
	if err != nil {
		return fmt.Errorf("create a directory for the unpacked state: %w; name a writable one with --temp-dir", err)
	}
	defer remove()
	meter := p.ShowProgress(cmd)
	defer meter.Stop()
	backup := meter.Reader("unpacking", file)
	if source == settings.Stdio || isFile(file) { // a location has the context, but a pipe may never deliver
		backup = &screen.InterruptibleReader{Context: ctx, From: backup}
	}
	return use(ctx, node.Config{Dir: dir, ArgsBytesMax: flags.sizeLimit, Log: p.warningLog(meter)}, backup, meter)
}

func isFile(r io.Reader) bool {
	_, ok := r.(*os.File)
	return ok
}
