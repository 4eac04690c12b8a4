package client_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/client"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/respapi"
	"github.com/quorate/quorate/values"
)

// startEcho serves the Redis API over TCP with an executor that answers at once, to measure only
// the client and the server.
func startEcho(b *testing.B) (addr string) {
	on := inmem.Func(func(_ context.Context, calls []quorate.Call) []quorate.Reply {
		replies := make([]quorate.Reply, len(calls))
		for i := range replies {
			replies[i] = quorate.Reply{Revision: 1, Value: values.Int(7)}
		}
		return replies
	})
	l := testkit.Listen(b)
	testkit.Serve(b, respapi.New(respapi.Config{Service: kv.Service, Executor: on}), l)
	return l.Addr().String()
}

// drive runs b.N increments from some goroutines.
func drive(b *testing.B, c *client.Client, goroutines int) {
	b.Helper()
	if _, err := inc(context.Background(), c, "k"); err != nil {
		b.Fatal(err)
	}
	b.ReportAllocs()
	b.ResetTimer()
	var (
		left  atomic.Int64
		group sync.WaitGroup
	)
	left.Store(int64(b.N))
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	for range goroutines {
		group.Go(func() {
			for left.Add(-1) >= 0 {
				if _, err := inc(ctx, c, "k"); err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	group.Wait()
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "calls/s")
}

func BenchmarkClient_RedisServer(b *testing.B) {
	for _, conns := range []int{1, 2, 4} {
		for _, goroutines := range []int{1, 8, 64, 1000} {
			b.Run(fmt.Sprintf("conns=%d/callers=%d", conns, goroutines), func(b *testing.B) {
				c := mustOpen(b, client.Config{Addrs: []string{startEcho(b)}, ConnsPerNode: conns})
				defer mustClose(b, c)
				drive(b, c, goroutines)
			})
		}
	}
}

// BenchmarkClient_Nodes is the same against three nodes in one process, without a disk.
func BenchmarkClient_Nodes(b *testing.B) {
	r := startRealCluster(b, 3)
	defer r.close()
	leader := r.addrs[r.leader()]
	for _, conns := range []int{1, 2, 4} {
		for _, goroutines := range []int{1, 8, 64, 1000} {
			b.Run(fmt.Sprintf("conns=%d/callers=%d", conns, goroutines), func(b *testing.B) {
				c := mustOpen(b, client.Config{Addrs: []string{leader}, ConnsPerNode: conns})
				defer mustClose(b, c)
				drive(b, c, goroutines)
			})
		}
	}
}

// BenchmarkClient_InProcess makes the same calls as BenchmarkClient_Nodes on the leader itself.
func BenchmarkClient_InProcess(b *testing.B) {
	r := startRealCluster(b, 3)
	defer r.close()
	leader := r.nodes[r.leader()]
	for _, goroutines := range []int{1, 8, 64, 1000} {
		b.Run(fmt.Sprintf("callers=%d", goroutines), func(b *testing.B) {
			var (
				left  atomic.Int64
				group sync.WaitGroup
			)
			left.Store(int64(b.N))
			b.ResetTimer()
			for range goroutines {
				group.Go(func() {
					for left.Add(-1) >= 0 {
						if _, err := inc(context.Background(), leader, "k"); err != nil {
							b.Error(err)
							return
						}
					}
				})
			}
			group.Wait()
			b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "calls/s")
		})
	}
}
