package server_test

import (
	"context"
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/backup"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/server"
)

// slowBody calls a function before each read.
type slowBody struct {
	io.ReadCloser
	before func()
}

func (b slowBody) Read(p []byte) (int, error) {
	b.before()
	return b.ReadCloser.Read(p)
}

// The writes of a request in flight and of a task that stops are accepted, and are in the archived log.
func TestRun_StopsInOrder(t *testing.T) {
	testkit.Long(t)
	synctest.Test(t, func(t *testing.T) {
		store := backup.Dir(t.TempDir())
		config := inMemory(1)[0]
		config.Backups.Store = store
		config.Tasks = []server.Task{func(ctx context.Context, n *node.Node) error {
			<-ctx.Done()
			time.Sleep(time.Second)
			_, err := quorate.Do(context.WithoutCancel(ctx), n, kv.Inc{Key: "last"})
			return err
		}}
		s := start(t, config)
		s.ready(t)
		time.Sleep(20 * time.Second) // for the first backup
		slow := request("POST", "/inc", `{"key":"last"}`)
		slow.Body = slowBody{slow.Body, func() { time.Sleep(2 * time.Second) }}
		go expect(t, s, slow, 200, `{"value":2,`)
		synctest.Wait()
		must(t, s.stop())

		// A stop interrupts a restore, and the next start restores again.
		config = inMemory(1)[0]
		ctx, stop := context.WithCancel(t.Context())
		config.Node.Restore = func() (io.ReadCloser, error) {
			defer stop()
			return backup.OpenAt(ctx, store, "kv", backup.Point{})
		}
		must(t, server.Run(ctx, kv.Service, config))
		var restored atomic.Bool
		config.Node.Restore = func() (io.ReadCloser, error) {
			restored.Store(true)
			return backup.OpenAt(t.Context(), store, "kv", backup.Point{})
		}
		expect(t, start(t, config), request("POST", "/get", `{"key":"last"}`), 200, `{"value":2,`)
		if !restored.Load() {
			t.Error("the stop did not interrupt the restore")
		}
	})
}
