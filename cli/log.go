package cli

import (
	"io"
	"log/slog"
	"os"
	"sync/atomic"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/internal/base/logqueue"
	"github.com/quorate/quorate/internal/sys/platform"
)

// logFlags is the flags of the log.
type logFlags struct {
	level  choice
	format choice
	file   string
}

func logLevels(initial string) choice {
	return oneOf(initial, "debug", "info", "warn", "error")
}

func (l *logFlags) addTo(cmd *cobra.Command, level string) {
	l.level = logLevels(level)
	l.format = oneOf("auto", "auto", "text", "json")
	cmd.Flags().Var(&l.level, "log-level", "minimum level")
	cmd.Flags().Var(&l.format, "log-format", "log format; auto is text on a terminal, otherwise JSON")
	pathVar(cmd.Flags(), &l.file, "log-file", "append the log to this file and reopen it on SIGHUP (default: standard error)")
}

// nodeLog is the log of the process: standard error, or a file that can be reopened.
type nodeLog struct {
	*slog.Logger
	queue *logqueue.Queue
	level slog.LevelVar
	path  string // empty for standard error
	// out is used only by the goroutine of the queue.
	out io.Writer
	// direct writes to out without the queue, so only that goroutine may use it.
	direct *slog.Logger
	// reopening is true while the queue has a call of reopenFile.
	reopening atomic.Bool
	// last, if not nil, logs the last line. That line is never dropped, and no other line follows it. Set last
	// before close.
	last func(*slog.Logger)
}

// open returns the log that the flags describe. It must be closed.
func (l *logFlags) open(stderr io.Writer) (*nodeLog, error) {
	log := &nodeLog{path: l.file, out: stderr}
	if l.file != "" {
		file, err := platform.OpenLog(l.file)
		if err != nil {
			return nil, failed("--log-file: %v", err)
		}
		log.out = file
	}
	levels := map[string]slog.Level{
		"debug": slog.LevelDebug, "info": slog.LevelInfo, "warn": slog.LevelWarn, "error": slog.LevelError,
	}
	log.level.Set(levels[l.level.value])
	options := &slog.HandlerOptions{Level: &log.level}
	var handler slog.Handler = slog.NewJSONHandler(directWriter{log}, options)
	if l.format.value == "text" || l.format.value == "auto" && isTerminal(log.out) {
		handler = slog.NewTextHandler(directWriter{log}, options)
	}
	log.direct = slog.New(handler)
	log.Logger, log.queue = logqueue.Wrap(log.direct)
	return log, nil
}

// directWriter writes to the file that a log has open at the moment.
type directWriter struct{ log *nodeLog }

// Write implements io.Writer.
func (d directWriter) Write(line []byte) (int, error) { return d.log.out.Write(line) }

// rotate opens the file again, which logrotate may have renamed.
func (l *nodeLog) rotate() {
	if l.path != "" && l.reopening.CompareAndSwap(false, true) {
		l.queue.Do(l.reopenFile)
	}
}

func (l *nodeLog) reopenFile() {
	l.reopening.Store(false)
	file, err := platform.OpenLog(l.path)
	if err != nil {
		l.direct.Error("cannot reopen the log file; still writing to the old file", "error", err)
		return
	}
	l.closeFile()
	l.out = file
	l.direct.Info("reopened", "file", l.path)
}

func (l *nodeLog) closeFile() {
	if l.path != "" {
		_ = l.out.(*os.File).Close() // nothing is buffered
	}
}

// close writes the lines that wait, unless that takes longer than logqueue.FlushMax.
func (l *nodeLog) close() {
	l.queue.Close(func() {
		if l.last != nil {
			l.last(l.direct)
		}
		l.closeFile()
	})
}
