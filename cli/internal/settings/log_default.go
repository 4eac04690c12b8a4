package settings

import (
	"context"
	"fmt"
	"log"
	"log/slog"
)

// MakeDefault makes the log the default logger of package slog until restore is called, unless the program has set its own.
// httpapi.WriteResult logs there, because it knows no node.
func (l *Log) MakeDefault() (restore func()) {
	previous := slog.Default()
	if fmt.Sprintf("%T", previous.Handler()) != "*slog.defaultHandler" { // package slog has no other way to tell
		return func() {}
	}
	// SetDefault also redirects package log, whose Fatal exits without waiting for the queue.
	output, flags := log.Writer(), log.Flags()
	slog.SetDefault(slog.New(programHandler{Handler: l.Handler(), levels: previous.Handler()}))
	log.SetOutput(output)
	log.SetFlags(flags)
	return func() { slog.SetDefault(previous) }
}

// programHandler writes the program's own lines to the node's log. They keep the level of package slog, because dev would
// otherwise hide all of them below warnings.
type programHandler struct {
	slog.Handler
	levels slog.Handler
}

// Enabled implements slog.Handler.
func (h programHandler) Enabled(ctx context.Context, level slog.Level) bool {
	return h.levels.Enabled(ctx, level)
}

// WithAttrs implements slog.Handler.
func (h programHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return programHandler{h.Handler.WithAttrs(attrs), h.levels}
}

// WithGroup implements slog.Handler.
func (h programHandler) WithGroup(name string) slog.Handler {
	return programHandler{h.Handler.WithGroup(name), h.levels}
}
