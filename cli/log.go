package cli

import (
	"io"
	"log/slog"
	"os"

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
	return choice{initial, []string{"debug", "info", "warn", "error"}}
}

func (l *logFlags) addTo(cmd *cobra.Command, level string) {
	l.level = logLevels(level)
	l.format = choice{"auto", []string{"auto", "text", "json"}}
	cmd.Flags().Var(&l.level, "log-level", "minimum level")
	cmd.Flags().Var(&l.format, "log-format", "log format; auto is text on a terminal, otherwise JSON")
	pathVar(cmd.Flags(), &l.file, "log-file", "append the log to this file and reopen it on SIGHUP (default: standard error)")
}

// nodeLog is the log of a node. It writes on a goroutine of its own, and drops lines when too many wait: a
// reader that has stopped, or a disk that hangs, must not hold up raft or a call.
type nodeLog struct {
	*slog.Logger
	queue *logqueue.Queue
	level slog.LevelVar
	path  string // empty for standard error
	// out is used only by the goroutine.
	out io.Writer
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
	text := l.format.value == "text" || l.format.value == "auto" && isTerminal(log.out)
	newLogger := func(w io.Writer) *slog.Logger {
		if text {
			return slog.New(slog.NewTextHandler(w, options))
		}
		return slog.New(slog.NewJSONHandler(w, options))
	}
	log.queue = logqueue.New(directWriter{log}, newLogger(directWriter{log}), log.reopenFile, log.closeFile)
	log.Logger = newLogger(log.queue)
	return log, nil
}

// directWriter writes to the file that a log has open at the moment.
type directWriter struct{ log *nodeLog }

// Write implements io.Writer.
func (d directWriter) Write(line []byte) (int, error) { return d.log.out.Write(line) }

func (l *nodeLog) reopenFile() {
	if l.path == "" {
		return
	}
	file, err := platform.OpenLog(l.path)
	if err != nil {
		l.Error("cannot reopen the log file; still writing to the old file", "error", err)
		return
	}
	l.closeFile()
	l.out = file
	l.Info("reopened", "file", l.path)
}

func (l *nodeLog) closeFile() {
	if l.path != "" {
		_ = l.out.(*os.File).Close() // nothing is buffered
	}
}

func (l *nodeLog) rotate() { l.queue.Rotate() }

func (l *nodeLog) close() { l.queue.Close(l.last) }
