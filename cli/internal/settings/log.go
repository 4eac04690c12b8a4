package settings

import (
	"io"
	"log/slog"
	"os"
	"sync/atomic"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/cli/internal/screen"
	"github.com/quorate/quorate/internal/base/logqueue"
	"github.com/quorate/quorate/internal/sys/platform"
)

// LogFlags is the flags of the log.
type LogFlags struct {
	level  Choice
	format Choice
	File   string
}

// LogLevels returns a flag for the level of a log.
func LogLevels(initial string) Choice {
	return OneOf(initial, "debug", "info", "warn", "error")
}

// AddTo adds the flags, with a default level.
func (l *LogFlags) AddTo(cmd *cobra.Command, level string) {
	l.level = LogLevels(level)
	l.format = OneOf("auto", "auto", "text", "json")
	cmd.Flags().Var(&l.level, "log-level", "minimum level")
	cmd.Flags().Var(&l.format, "log-format", "log format; auto is text on a terminal, otherwise JSON")
	PathVar(cmd.Flags(), &l.File, "log-file", "append the log to this file and reopen it on SIGHUP (default: standard error)")
}

// Log is the log of the process: standard error, or a file that can be reopened.
type Log struct {
	*slog.Logger
	queue *logqueue.Queue
	Level slog.LevelVar
	path  string // empty for standard error
	// out is used only by the goroutine of the queue.
	out io.Writer
	// direct writes to out without the queue, so only that goroutine may use it.
	direct *slog.Logger
	// reopening is true while the queue has a call of reopenFile.
	reopening atomic.Bool
	// Last, if not nil, logs the last line. That line is never dropped, and no other line follows it. Set last
	// before close.
	Last func(*slog.Logger)
}

// Open returns the log that the flags describe. It must be closed.
func (l *LogFlags) Open(stderr io.Writer) (*Log, error) {
	log := &Log{path: l.File, out: stderr}
	if l.File != "" {
		file, err := platform.OpenLog(l.File)
		if err != nil {
			return nil, failure.New("--log-file: %v", err)
		}
		log.out = file
	}
	levels := map[string]slog.Level{
		"debug": slog.LevelDebug, "info": slog.LevelInfo, "warn": slog.LevelWarn, "error": slog.LevelError,
	}
	log.Level.Set(levels[l.level.Value])
	options := &slog.HandlerOptions{Level: &log.Level}
	var handler slog.Handler = slog.NewJSONHandler(directWriter{log}, options)
	if l.format.Value == "text" || l.format.Value == "auto" && screen.IsTerminal(log.out) {
		handler = slog.NewTextHandler(directWriter{log}, options)
	}
	log.direct = slog.New(handler)
	log.Logger, log.queue = logqueue.Wrap(log.direct)
	return log, nil
}

// directWriter writes to the file that a log has open at the moment.
type directWriter struct{ log *Log }

// Write implements io.Writer.
func (d directWriter) Write(line []byte) (int, error) { return d.log.out.Write(line) }

// Rotate opens the file again, which logrotate may have renamed.
func (l *Log) Rotate() {
	if l.path != "" && l.reopening.CompareAndSwap(false, true) {
		l.queue.Do(l.reopenFile)
	}
}

func (l *Log) reopenFile() {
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

func (l *Log) closeFile() {
	if l.path != "" {
		_ = l.out.(*os.File).Close() // nothing is buffered
	}
}

// Close writes the lines that wait, unless that takes longer than logqueue.FlushMax.
func (l *Log) Close() {
	l.queue.Close(func() {
		if l.Last != nil {
			l.Last(l.direct)
		}
		l.closeFile()
	})
}
