package logqueue

import (
	"context"
	"log/slog"
)

// handler passes records to another handler through a queue.
type handler struct {
	slog.Handler
	queue *Queue
}

// Handle implements slog.Handler.
func (h handler) Handle(ctx context.Context, record slog.Record) error {
	copied := slog.NewRecord(record.Time, record.Level, record.Message, record.PC)
	record.Attrs(func(attr slog.Attr) bool {
		copied.AddAttrs(freeze(attr))
		return true
	})
	h.queue.addLine(func() {
		_ = h.Handler.Handle(context.WithoutCancel(ctx), copied) // slog.Logger ignores the error too
	})
	return nil
}

// WithAttrs implements slog.Handler.
func (h handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	frozen := make([]slog.Attr, len(attrs))
	for i, attr := range attrs {
		frozen[i] = freeze(attr) // a handler may format them with each record
	}
	return handler{h.Handler.WithAttrs(frozen), h.queue}
}

// WithGroup implements slog.Handler.
func (h handler) WithGroup(name string) slog.Handler {
	return handler{h.Handler.WithGroup(name), h.queue}
}
