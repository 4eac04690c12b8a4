package quoratetest

import (
	"log/slog"
	"sync"
	"testing"
)

// errorLog returns a log that writes warnings and errors to a test until that ends.
func errorLog(t testing.TB) *slog.Logger {
	w := &testWriter{t: t}
	t.Cleanup(func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.t = nil
	})
	return slog.New(slog.NewTextHandler(w, &slog.HandlerOptions{Level: slog.LevelWarn}))
}

type testWriter struct {
	// mu guards t, which is nil after the test: a goroutine of the service may outlive it.
	mu sync.Mutex
	t  testing.TB
}

// Write implements io.Writer.
func (w *testWriter) Write(line []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.t != nil {
		w.t.Logf("%s", line)
	}
	return len(line), nil
}
