package cli

import (
	"context"
	"errors"
	"io"
	"log"
	"log/slog"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/quorate/quorate/httpapi"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
)

func TestMain_DefaultLogger_IsTheNodesLog(t *testing.T) {
	initial, output, flags := slog.Default(), log.Writer(), log.Flags()
	defer func() {
		slog.SetDefault(initial)
		log.SetOutput(output)
		log.SetFlags(flags)
	}()
	for _, c := range []struct {
		isMain bool
		before *slog.Logger
		want   int
	}{{true, initial, 1}, {false, initial, 0}, {true, slog.New(slog.DiscardHandler), 0}} {
		slog.SetDefault(c.before)
		log.SetOutput(io.Discard)
		ctx, stop := context.WithCancel(t.Context())
		task := Task(func(context.Context, *node.Node) error {
			httpapi.WriteResult(httptest.NewRecorder(), nil, errors.New("a mistake"))
			slog.Default().With("a", 1).WithGroup("g").Info("an own line")
			stop()
			return nil
		})
		dir := t.TempDir()
		file := filepath.Join(dir, "log")
		args := []string{"dev", "--data-dir", filepath.Join(dir, "data"), "--http", "127.0.0.1:0", "--resp", "127.0.0.1:0", "--peer", testkit.FreeAddr(t), "--log-file", file}
		var out strings.Builder
		exit := Run(ctx, kv.Service, args, nil, io.Discard, &out, task, newOption(func(p *program) { p.OwnsSignals = c.isMain }))
		stop()
		lines, err := os.ReadFile(file)
		if exit != 0 || err != nil {
			t.Fatalf("exit %d, %v: %s", exit, err, &out)
		}
		if strings.Count(string(lines), `"a mistake"`) != c.want || strings.Count(string(lines), `"an own line"`) != c.want {
			t.Errorf("with %+v, the log is:\n%s", c, lines)
		}
		if slog.Default() != c.before || log.Writer() != io.Discard {
			t.Errorf("with %+v, the default loggers stay changed", c)
		}
	}
}
