package client_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/quoratetest"
)

// callForms returns each way to make a call through an executor.
func callForms(on quorate.Executor) map[string]func(context.Context) error {
	errOf := func(_ any, err error) error { return err }
	forms := map[string]func(context.Context) error{
		"Do":          func(ctx context.Context) error { return errOf(inc(ctx, on, "hits")) },
		"Do with id":  func(ctx context.Context) error { return errOf(inc(ctx, on, "hits", quorate.Once("do"))) },
		"Do and wait": func(ctx context.Context) error { return errOf(inc(ctx, on, "hits", quorate.Wait(time.Minute))) },
		"Ask":         func(ctx context.Context) error { return getLarge(ctx, on) },
		"Watch":       func(ctx context.Context) error { return watchLarge(ctx, on) },
	}
	if db, ok := on.(quorate.DB); ok {
		forms["View"] = func(ctx context.Context) error { return db.View(ctx, func(*quorate.View) error { return nil }) }
		forms["Update"] = func(ctx context.Context) error { return db.Update(ctx, func(*quorate.Tx) error { return nil }) }
		forms["UpdateOnce"] = func(ctx context.Context) error {
			return errOf(quorate.UpdateOnce(ctx, db, "update", func(*quorate.Tx) (int, error) { return 0, nil }))
		}
	}
	return forms
}

func TestCanceledCall_BlamesNoDeadline(t *testing.T) {
	// The first attempt of the client ends after 1.9 s, and it pauses for 5 ms or more.
	for _, after := range []time.Duration{0, 100 * time.Millisecond, 1901 * time.Millisecond, 3 * time.Second} {
		withAiling(t, 0, func(a *ailing) {
			executors := map[string]quorate.Executor{"leader": a.nodes[0], "follower": a.nodes[1], "client": a.client}
			if after == 0 {
				executors["Local"] = quoratetest.NewLocal(a.t, kv.Service)
			}
			for i := range a.nodes {
				ailments["hung disk"](a, i)
				if after < time.Second { // for longer, that would end the term
					ailments["cut off"](a, i)
				}
			}
			ctx, cancel := context.WithCancel(within(a.t, time.Minute))
			defer cancel()
			if after == 0 {
				cancel()
			}
			time.AfterFunc(after, cancel)
			var calling sync.WaitGroup
			for name, on := range executors {
				for form, call := range callForms(on) {
					calling.Go(func() {
						err := call(ctx)
						if ctx.Err() == nil || err == nil {
							return // a read needs no disk
						}
						if !errors.Is(err, context.Canceled) || strings.Contains(err.Error(), "deadline") {
							a.t.Errorf("%s on the %s, canceled after %v: %v", form, name, after, err)
						}
					})
				}
			}
			calling.Wait()
		})
	}
}
