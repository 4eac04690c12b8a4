package node_test

import (
	"context"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
)

var busyCounts = quorate.NewCounters[string]("busy")

// busyAdd is a command of a user, which keeps its transaction open for a while.
type busyAdd struct{ Pause time.Duration }

func (a busyAdd) Apply(tx *quorate.Tx) (int64, error) {
	time.Sleep(a.Pause)
	return busyCounts.Add(tx, "n", 1), nil
}

// BenchmarkReadBesideWriters reads on a single node, where a read is cheapest, while other goroutines run code in
// transactions. Each linearizable read must then find out that it is not inside one. A slow command is always running, and
// leaves the processors to the reads.
func BenchmarkReadBesideWriters(b *testing.B) {
	service := quorate.Define("busy", kv.Service, busyCounts, quorate.Write[busyAdd]("BUSY.ADD", ""))
	n, err := node.Open(b.Context(), service, node.Config{Dir: b.TempDir(), Peer: "127.0.0.1:0", Alone: true, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		b.Fatal(err)
	}
	defer n.Close(context.Background())
	if _, err := quorate.Do(b.Context(), n, kv.Inc{Key: "k"}); err != nil {
		b.Fatal(err)
	}
	type action struct {
		name string
		run  func(context.Context) error
	}
	command := func(pause time.Duration) func(context.Context) error {
		return func(ctx context.Context) error { _, err := quorate.Do(ctx, n, busyAdd{pause}); return err }
	}
	query := func(options ...quorate.Option) func(context.Context) error {
		return func(ctx context.Context) error {
			_, err := quorate.Ask(ctx, n, kv.Get{Key: "k"}, options...)
			return err
		}
	}
	writes := []action{
		{"idle", func(ctx context.Context) error { <-ctx.Done(); return nil }},
		{"slow", command(2 * time.Millisecond)},
		{"commands", command(0)},
		{"updates", func(ctx context.Context) error {
			return n.Update(ctx, func(tx *quorate.Tx) error { _, err := busyAdd{}.Apply(tx); return err })
		}},
	}
	reads := []action{
		{"Ask", query()},
		{"Stale", query(quorate.Stale(time.Minute))},
		{"View", func(ctx context.Context) error {
			return n.View(ctx, func(view *quorate.View) error { _, err := kv.Get{Key: "k"}.Read(view); return err })
		}},
	}
	for _, write := range writes {
		for _, read := range reads {
			b.Run(write.name+"/"+read.name, func(b *testing.B) {
				defer keepWriting(b, write.run)()
				for b.Loop() {
					if err := read.run(b.Context()); err != nil {
						b.Fatal(err)
					}
				}
			})
		}
	}
}

// keepWriting calls write from eight goroutines, until stop is called.
func keepWriting(b *testing.B, write func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(b.Context())
	var writers sync.WaitGroup
	for range 8 {
		writers.Go(func() {
			for ctx.Err() == nil {
				if err := write(ctx); err != nil && ctx.Err() == nil {
					b.Error(err)
					return
				}
			}
		})
	}
	return func() {
		cancel()
		writers.Wait()
	}
}
