package logqueue_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/base/logqueue"
)

// sink calls before ahead of each write.
type sink struct {
	bytes.Buffer
	before func()
}

func (s *sink) Write(line []byte) (int, error) {
	s.before()
	return s.Buffer.Write(line)
}

func wrap(out io.Writer) (*slog.Logger, *logqueue.Queue) {
	return logqueue.Wrap(slog.New(slog.NewTextHandler(out, nil)))
}

// The bubble also fails if a goroutine remains.
func TestQueue_HandlerKeepsUp_LineIsWrittenOnReturn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		log, _ := wrap(&out)
		for i := range 100 {
			log.Info("line")
			if got := strings.Count(out.String(), "\n"); got != i+1 {
				t.Fatalf("%d lines are written after %d calls", got, i+1)
			}
		}
	})
}

func TestQueue_HandlerStalls_DropsAndCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		resume := make(chan struct{})
		out := &sink{before: func() { <-resume }}
		log, queue := wrap(out)
		began := time.Now()
		for range 1 + logqueue.LinesMax + 7 {
			log.With("a", 1).WithGroup("g").Info("line")
		}
		queue.Flush(t.Context())
		queue.Flush(t.Context())
		if took, want := time.Since(began), 100*time.Millisecond+logqueue.FlushMax; took != want {
			t.Errorf("the log has held up its callers for %v, want %v", took, want)
		}
		close(resume)
		synctest.Wait()
		if lines := strings.Count(out.String(), "\n"); lines != logqueue.LinesMax+2 || !strings.HasSuffix(out.String(), "written\" count=7\n") {
			t.Errorf("the log has %d lines, and ends with %s", lines, out.String()[out.Len()-100:])
		}
	})
}

func TestQueue_HandlerIsSlow_CostsAHundredthOfTheTime(t *testing.T) {
	for _, delay := range []time.Duration{time.Millisecond, 30 * time.Millisecond, 99 * time.Millisecond, 900 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			out := &sink{before: func() { time.Sleep(delay) }}
			log, queue := wrap(out)
			var waited time.Duration
			start := time.Now()
			for range 1000 {
				time.Sleep(2 * delay)
				began := time.Now()
				log.Info("line")
				waited += time.Since(began)
			}
			if limit := 100*time.Millisecond + time.Since(start)/100; waited > limit {
				t.Errorf("with %v for a line, the callers have waited %v, over %v", delay, waited, limit)
			}
			queue.Flush(t.Context())
			if lines := strings.Count(out.String(), "\n"); lines != 1000 {
				t.Errorf("with %v for a line, %d lines are written after Flush", delay, lines)
			}
		})
	}
}

func TestQueue_HandlerPanics_Continues(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		out := &sink{before: func() { panic("a mistake") }}
		log, _ := wrap(out)
		log.Info("first")
		out.before = func() {}
		log.Info("second")
		if !strings.Contains(out.String(), "second") {
			t.Errorf("the log is %q", out)
		}
	})
}

func TestWrap_DoesNotStack(t *testing.T) {
	log, _ := wrap(io.Discard)
	for _, given := range []*slog.Logger{log, log.With("a", 1).WithGroup("g"), slog.New(slog.DiscardHandler)} {
		if got, queue := logqueue.Wrap(given); got != given || queue != nil {
			t.Errorf("a logger with a %T gets a queue", given.Handler())
		}
	}
}

type lazy struct{ text *string }

func (l lazy) LogValue() slog.Value { return slog.StringValue(*l.text) }

type changingError struct{ text string }

func (e *changingError) Error() string { return e.text }

// otherHandler hides the type of a handler.
type otherHandler struct{ slog.Handler }

type digest []byte

func TestQueue_WritesValuesAsTheyWereLogged(t *testing.T) {
	for name, newHandler := range map[string]func(io.Writer) slog.Handler{
		"text":       func(w io.Writer) slog.Handler { return slog.NewTextHandler(w, nil) },
		"JSON":       func(w io.Writer) slog.Handler { return slog.NewJSONHandler(w, nil) },
		"other text": func(w io.Writer) slog.Handler { return otherHandler{slog.NewTextHandler(w, nil)} },
		"other JSON": func(w io.Writer) slog.Handler { return otherHandler{slog.NewJSONHandler(w, nil)} },
	} {
		synctest.Test(t, func(t *testing.T) {
			resume := make(chan struct{})
			var want bytes.Buffer
			got := &sink{before: func() { <-resume }}
			log, queue := logqueue.Wrap(slog.New(newHandler(got)))
			text, counts, raw, names, err := "old", map[string]int{"<a>": 1}, []byte("old"), []string{"old"}, &changingError{"old"}
			row := &struct{ Name string }{"old"}
			args := []any{
				"lazy", lazy{&text}, "map", counts, "bytes", raw, "names", names, "error", err, "row", row, slog.Group("group", "row", row),
				"nil", nil, "nil error", (*changingError)(nil), "joined", errors.Join(io.EOF), "addr", netip.IPv6Loopback(), "level", slog.LevelWarn,
				"JSON", json.RawMessage(`{"a":1}`), "digest", digest("old"),
			}
			for _, l := range []*slog.Logger{slog.New(newHandler(&want)), log} {
				record := slog.NewRecord(time.Time{}, slog.LevelInfo, "first", 0)
				_ = l.Handler().Handle(context.Background(), record)
				record.Add(args...)
				_ = l.Handler().Handle(context.Background(), record)
			}
			text, counts["b"], raw[0], names[0], err.text, row.Name = "new", 2, 'n', "new", "new", "new"
			close(resume)
			queue.Flush(t.Context())
			if got.String() != want.String() {
				t.Errorf("%s: got\n%swant\n%s", name, got, &want)
			}
		})
	}
}

func TestQueue_ReplaceAttr_GetsBothForms(t *testing.T) {
	var out bytes.Buffer
	replace := func(with func(slog.Value) string) *slog.HandlerOptions {
		return &slog.HandlerOptions{ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr { return slog.String(a.Key, with(a.Value)) }}
	}
	asJSON := func(v slog.Value) string {
		text, _ := json.Marshal(v.Any())
		return string(text)
	}
	for want, handler := range map[string]slog.Handler{
		`"list":"[1 2]"`: slog.NewJSONHandler(&out, replace(slog.Value.String)),
		`list=[1,2]`:     slog.NewTextHandler(&out, replace(asJSON)),
	} {
		out.Reset()
		log, queue := logqueue.Wrap(slog.New(handler))
		log.Info("line", "list", []int{1, 2})
		queue.Flush(t.Context())
		if !strings.Contains(out.String(), want) {
			t.Errorf("the log has %s, want %s", &out, want)
		}
	}
}
