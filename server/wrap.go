package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"slices"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/node"
)

// wrapped is the Executor of the APIs if there is a Config.Wrap. It leads them to the node whether or not the wrapper has
// a method Unwrap: otherwise they would find no users. A mistake of the wrapper fails only its calls.
type wrapped struct {
	wrapper quorate.Executor
	node    *node.Node
	log     *slog.Logger
}

// executorOf returns the Executor of the APIs.
func (c *Config) executorOf(n *node.Node) (quorate.Executor, error) {
	if c.Wrap == nil {
		return n, nil
	}
	wrapper := c.Wrap(n)
	if wrapper == nil {
		return nil, errors.New("the function in Wrap has returned no Executor")
	}
	return wrapped{wrapper, n, c.Log}, nil
}

// Service implements quorate.Executor.
func (w wrapped) Service() *quorate.Service { return w.node.Service() }

// Unwrap returns the node.
func (w wrapped) Unwrap() quorate.Executor { return w.node }

// Execute implements quorate.Executor.
func (w wrapped) Execute(ctx context.Context, calls []quorate.Call) (replies []quorate.Reply) {
	defer func() {
		if p := recover(); p != nil {
			w.log.Error("the wrapper of the APIs panicked", "panic", p, "stack", string(debug.Stack()))
			replies = failAll(calls, "the wrapper of the APIs panicked")
		}
	}()
	for i := range calls {
		if op, ok := bridge.Lookup(w.Service(), &calls[i]); ok {
			bridge.Bind(op, &calls[i]) // for Call.Args
		}
	}
	if replies = w.wrapper.Execute(ctx, calls); len(replies) != len(calls) {
		message := fmt.Sprintf("the wrapper of the APIs returned %d replies to %d calls", len(replies), len(calls))
		return failAll(calls, message)
	}
	return replies
}

// failAll answers calls that the wrapper may have passed on.
func failAll(calls []quorate.Call, message string) []quorate.Reply {
	return slices.Repeat([]quorate.Reply{{Err: &quorate.Error{Code: quorate.CodePanicked, Message: message, OutcomeUnknown: true}}}, len(calls))
}
