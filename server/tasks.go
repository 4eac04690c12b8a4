package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"

	"github.com/quorate/quorate/internal/sys/httpserver"
	"github.com/quorate/quorate/internal/sys/ports"
	"github.com/quorate/quorate/node"
)

// Task is a function that runs alongside the node, on every node. For work that only one node should do, it
// calls Node.RunOnLeader. A frozen node runs no task.
//
// It is called once the node is ready, and again with the new node after each node.ErrRestart. It may return nil at
// any time. If it returns an error, the server stops and Run returns that error. After a temporary error, such
// as a failed call on the node, it should therefore pause and retry until ctx ends.
//
// ctx ends when the server stops, and so do waits and watches with any context. The node stays open until the task has returned, for
// at most 10 s. An error returned at that point is only logged.
type Task func(ctx context.Context, n *node.Node) error

// tasks is the caller's functions while they run: each Task, and the Serve of each Listener.
type tasks struct {
	log *slog.Logger
	// ctx is the context of the functions.
	ctx    context.Context
	cancel context.CancelFunc
	// serving ends when the server begins to stop, which is before ctx ends. fail ends it with an error.
	serving context.Context
	fail    context.CancelCauseFunc
	// returned has a channel for the name of each function, which is closed when the function has returned.
	returned map[string]chan struct{}
}

// startTasks starts the caller's functions. Cancellation of ctx ends only tasks.serving.
func (s *Server) startTasks(ctx context.Context, n *node.Node, listeners ports.Listeners) *tasks {
	t := &tasks{log: s.config.Log, returned: make(map[string]chan struct{})}
	t.serving, t.fail = context.WithCancelCause(ctx)
	t.ctx, t.cancel = context.WithCancel(httpserver.WithLog(context.WithoutCancel(ctx), s.config.Log))
	for i, task := range s.config.Tasks {
		if s.config.Node.Frozen {
			break
		}
		t.start(fmt.Sprint("task ", i+1), func() error {
			if n.Ready(t.ctx) != nil {
				return nil // the server stops already
			}
			return task(t.ctx, n)
		})
	}
	for _, l := range s.config.Listeners {
		if port := listeners[l.Name]; port != nil {
			t.start("listener "+l.Name, func() error { return l.serve(t.ctx, s.clientPort(port, l), n) })
		}
	}
	return t
}

func (t *tasks) start(name string, run func() error) {
	returned := make(chan struct{})
	t.returned[name] = returned
	go func() {
		defer close(returned)
		err := run()
		if err == nil {
			return
		}
		err = fmt.Errorf("%s: %w", name, err)
		t.fail(err)
		if context.Cause(t.serving) != err && !isStop(err) {
			t.log.Warn("a function failed while the server stopped", "error", err)
		}
	}()
}

// isStop reports whether an error is the expected result of a function that was told to stop.
func isStop(err error) bool {
	return errors.Is(err, context.Canceled) || errors.Is(err, net.ErrClosed) || errors.Is(err, http.ErrServerClosed)
}

// wait waits until the functions have returned or ctx ends. Go cannot stop a function that is late.
func (t *tasks) wait(ctx context.Context) {
	for name, returned := range t.returned {
		if !closesBefore(ctx, returned) {
			t.log.Warn("a function is still running; closing the node anyway", "reason", name+" did not return after its context ended")
		}
	}
}

// closesBefore waits for a channel until ctx ends, and reports whether the channel is closed.
func closesBefore(ctx context.Context, done <-chan struct{}) bool {
	select {
	case <-done:
	case <-ctx.Done():
	}
	select {
	case <-done:
		return true
	default:
		return false
	}
}
