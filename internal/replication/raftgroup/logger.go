package raftgroup

import (
	"context"
	"log/slog"

	"github.com/hashicorp/go-hclog"
)

// raftLogger writes the messages of raft to slog, all at debug level: supervise logs what matters
// to operators, one line for each change.
type raftLogger struct {
	hclog.Logger // a null logger, for the methods that raft does not use
	log          *slog.Logger
}

func (l raftLogger) write(level hclog.Level, msg string, args []any) {
	if l.log.Enabled(context.Background(), slog.LevelDebug) {
		l.log.Debug("raft: "+msg, append([]any{"raft_level", level.String()}, args...)...)
	}
}

// Debug implements hclog.Logger, like the methods below.
func (l raftLogger) Debug(msg string, args ...any) { l.write(hclog.Debug, msg, args) }
func (l raftLogger) Info(msg string, args ...any)  { l.write(hclog.Info, msg, args) }
func (l raftLogger) Warn(msg string, args ...any)  { l.write(hclog.Warn, msg, args) }
func (l raftLogger) Error(msg string, args ...any) { l.write(hclog.Error, msg, args) }

func (l raftLogger) With(args ...any) hclog.Logger {
	return raftLogger{l.Logger, l.log.With(args...)}
}
