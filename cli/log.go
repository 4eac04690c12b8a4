package cli

import (
	"io"
	"log/slog"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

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

const (
	// logLinesMax bounds the lines that wait to be written. They have a few hundred bytes each.
	logLinesMax = 4096
	// logCloseMax is how long a program that ends waits until they are written.
	logCloseMax = 5 * time.Second
)

// nodeLog is the log of a node. It writes on a goroutine of its own, and drops lines when too many wait: a
// reader that has stopped, or a disk that hangs, must not hold up raft or a call.
type nodeLog struct {
	*slog.Logger
	level slog.LevelVar
	path  string // empty for standard error
	// out is used only by the goroutine.
	out io.Writer
	// direct writes to out without the queue, so only the goroutine may use it.
	direct *slog.Logger
	// last, if not nil, logs the last line. That line is never dropped, and no other line follows it. Set last
	// before close.
	last func(*slog.Logger)

	lines   chan []byte
	dropped atomic.Int64
	reopen  chan struct{}
	closing chan struct{}
	closed  chan struct{}
}

// open returns the log that the flags describe. It must be closed.
func (l *logFlags) open(stderr io.Writer) (*nodeLog, error) {
	log := &nodeLog{
		path: l.file, out: stderr, lines: make(chan []byte, logLinesMax),
		reopen: make(chan struct{}, 1), closing: make(chan struct{}), closed: make(chan struct{}),
	}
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
	log.Logger, log.direct = newLogger(log), newLogger(directWriter{log})
	go log.run()
	return log, nil
}

// directWriter writes to the file that a log has open at the moment.
type directWriter struct{ log *nodeLog }

// Write implements io.Writer.
func (d directWriter) Write(line []byte) (int, error) { return d.log.out.Write(line) }

// Write implements io.Writer for one line. It never waits.
func (l *nodeLog) Write(line []byte) (int, error) {
	select {
	case l.lines <- slices.Clone(line):
	default:
		l.dropped.Add(1)
	}
	return len(line), nil
}

func (l *nodeLog) run() {
	defer close(l.closed)
	defer l.closeFile()
	for {
		select {
		case line := <-l.lines:
			l.write(line)
		case <-l.reopen:
			l.reopenFile()
		case <-l.closing:
			for range len(l.lines) { // not the lines that are logged from now on
				l.write(<-l.lines)
			}
			l.reportDropped()
			if l.last != nil {
				l.last(l.direct)
			}
			return
		}
	}
}

func (l *nodeLog) write(line []byte) {
	_, _ = l.out.Write(line) // there is no other place to report it
	if len(l.lines) == 0 {
		l.reportDropped()
	}
}

func (l *nodeLog) reportDropped() {
	if dropped := l.dropped.Swap(0); dropped > 0 {
		l.direct.Error("log lines dropped because the log could not be written", "count", dropped)
	}
}

// rotate opens the file again, which logrotate may have renamed.
func (l *nodeLog) rotate() {
	select {
	case l.reopen <- struct{}{}:
	default: // it is about to
	}
}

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

// close writes the lines that wait, unless that takes longer than logCloseMax.
func (l *nodeLog) close() {
	close(l.closing)
	select {
	case <-l.closed:
	case <-time.After(logCloseMax):
	}
}
