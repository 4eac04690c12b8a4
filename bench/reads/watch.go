package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/quorate/quorate/bench/internal/loop"
	"github.com/quorate/quorate/bench/internal/registry"
	"github.com/quorate/quorate/internal/base/backoff"
)

const (
	// settleTime follows the start of the watches. Clients open further connections during that time.
	settleTime = time.Second
	// watchTimeMax is the time that watches have to start, and to deliver their last change.
	watchTimeMax = 2 * time.Minute
)

// watch is watchers that are spread over clients and over prefixes, and writes at a fixed rate. Each write goes to a new key
// under the next prefix, so no change can replace another.
type watch struct {
	watchers, clients, prefixes, perSecond int
	// writers is the number of callers that also write other keys, without a pause.
	writers int
}

// watchRun is one measurement of a watch.
type watchRun struct {
	watch
	base string
	// sent has the time at which each write was sent, since began.
	began time.Time
	sent  []atomic.Int64
	// delays has an element for each watcher, which owns it.
	delays [][]time.Duration
	// ready gets an element when a watcher follows its prefix, and complete when it has all its changes.
	ready, complete chan struct{}
}

func (w watch) measure(ctx context.Context, s *system, duration time.Duration) (figures, error) {
	clients, end, err := s.open(w.clients + 2)
	if err != nil {
		return figures{}, err
	}
	defer end()
	writer, otherWriter, watching := clients[0], clients[1], clients[2:]
	for _, c := range []registry.Client{writer, otherWriter} { // so that no measured write waits for a connection
		if err := c.Put(ctx, []string{"other/first"}, []registry.Instance{{}}); err != nil {
			return figures{}, fmt.Errorf("warm up: %w", err)
		}
	}
	s.watches++
	r := &watchRun{
		watch: w, base: fmt.Sprint("w/", s.watches, "/"), began: time.Now(),
		sent:   make([]atomic.Int64, max(w.prefixes, int(float64(w.perSecond)*duration.Seconds()))),
		delays: make([][]time.Duration, w.watchers),
		ready:  make(chan struct{}, w.watchers), complete: make(chan struct{}, w.watchers),
	}
	ctx, cancelTimeout := context.WithTimeoutCause(ctx, duration+watchTimeMax, errors.New("the watchers have not got all changes in time"))
	defer cancelTimeout()
	ctx, fail := context.WithCancelCause(ctx)
	var running sync.WaitGroup
	defer running.Wait()
	defer fail(nil)
	for i := range w.watchers {
		running.Go(func() { fail(r.follow(ctx, watching[i%w.clients], i, fail)) })
	}
	if !receive(ctx, r.ready, w.watchers) || !backoff.Sleep(ctx, settleTime) {
		return figures{}, context.Cause(ctx)
	}

	before, began := s.cpu(), time.Now()
	var writing errgroup.Group
	var others loop.Result
	writing.Go(func() error { return r.write(ctx, writer) })
	writing.Go(func() (err error) {
		others, err = w.writeOthers(ctx, otherWriter, duration)
		return err
	})
	if err := writing.Wait(); err != nil || !receive(ctx, r.complete, w.watchers) || ctx.Err() != nil {
		return figures{}, cmp.Or(context.Cause(ctx), err)
	}
	took, used := time.Since(began), s.cpu().since(before)
	fail(nil)
	running.Wait()
	f := figuresOf(r.delays, took, used)
	f.OtherWrites = others.Rate()
	return f, nil
}

// receive reports whether some elements arrive before ctx ends.
func receive(ctx context.Context, from <-chan struct{}, count int) bool {
	for range count {
		select {
		case <-from:
		case <-ctx.Done():
			return false
		}
	}
	return true
}

func (r *watchRun) prefixOf(i int) string { return fmt.Sprint(r.base, i%r.prefixes, "/") }

// follow runs a watcher, and calls fail if it gets a change that is not its own, or gets one twice. Writes overlap, so
// their order is not known.
func (r *watchRun) follow(ctx context.Context, on registry.Client, watcher int, fail func(error)) error {
	own := watcher % r.prefixes
	seen := make([]bool, (len(r.sent)-own+r.prefixes-1)/r.prefixes)
	return on.Watch(ctx, r.prefixOf(watcher), sync.OnceFunc(func() { r.ready <- struct{}{} }), func(row *registry.Instance) {
		write := int(row.Number)
		if write >= len(r.sent) || write%r.prefixes != own || seen[write/r.prefixes] {
			fail(fmt.Errorf("watcher %d got write %d twice, or should not get it", watcher, write))
			return
		}
		seen[write/r.prefixes] = true
		r.delays[watcher] = append(r.delays[watcher], time.Since(r.began)-time.Duration(r.sent[write].Load()))
		if len(r.delays[watcher]) == len(seen) {
			r.complete <- struct{}{}
		}
	})
}

// write sends each write at its time, even if earlier ones have no answer yet. It lasts for the last interval too, since
// what clients do between two changes is part of their cost.
func (r *watchRun) write(ctx context.Context, on registry.Client) error {
	var writes errgroup.Group
	began := time.Now()
	for i := range r.sent {
		writes.Go(func() error {
			keys, rows := []string{fmt.Sprint(r.prefixOf(i), i)}, []registry.Instance{registry.InstanceOf(i)}
			r.sent[i].Store(int64(time.Since(r.began)))
			return on.Put(ctx, keys, rows)
		})
		if !backoff.Sleep(ctx, time.Duration(i+1)*time.Second/time.Duration(r.perSecond)-time.Since(began)) {
			break
		}
	}
	return writes.Wait()
}

// writeOthers runs the writers of keys that nobody watches.
func (w watch) writeOthers(ctx context.Context, on registry.Client, duration time.Duration) (loop.Result, error) {
	if w.writers == 0 {
		return loop.Result{}, nil
	}
	result, err := loop.Run(ctx, loop.Plan{Callers: w.writers, Duration: duration, Open: func(caller int) (loop.Call, func(), error) {
		keys, rows := []string{fmt.Sprint("other/", caller)}, []registry.Instance{registry.InstanceOf(caller)}
		return func(ctx context.Context) error { return on.Put(ctx, keys, rows) }, nil, nil
	}})
	if err == nil && result.Failed > 0 {
		err = result.Err()
	}
	return result, err
}
