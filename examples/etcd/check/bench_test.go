//go:build linux && soak

package check

import (
	"cmp"
	"context"
	cryptorand "crypto/rand"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// load is the calls of some concurrent callers. n counts the calls of all.
type load struct {
	name    string
	callers int
	call    func(ctx context.Context, c *caller, n int64) error
}

type caller struct {
	*clientv3.Client
	key      string
	revision int64 // of key
}

func putSome(ctx context.Context, c *caller, n int64) error {
	_, err := c.Put(ctx, fmt.Sprint("p/", n%10_000), randomText(256))
	return err
}

func swap(ctx context.Context, c *caller, _ int64) error {
	reply, err := c.Txn(ctx).If(clientv3.Compare(clientv3.ModRevision(c.key), "=", c.revision)).
		Then(clientv3.OpPut(c.key, randomText(2048))).Else(clientv3.OpGet(c.key)).Commit()
	if err != nil || !reply.Succeeded {
		return cmp.Or(err, errors.New("the comparison failed"))
	}
	c.revision = reply.Header.Revision
	return nil
}

// getting returns a call that reads the filled keys which share so many bytes, and expects a count.
func getting(shared int, count int64, options ...clientv3.OpOption) func(context.Context, *caller, int64) error {
	return func(ctx context.Context, c *caller, n int64) error {
		reply, err := c.Get(ctx, fmt.Sprintf("r/%05d", n*7919%10_000)[:shared], options...)
		if err == nil && reply.Count != count {
			err = fmt.Errorf("found %d of %d keys", reply.Count, count)
		}
		return err
	}
}

var loads = []load{
	{"put-alone", 1, putSome},
	{"put", 64, putSome},
	{"swap", 64, swap},
	{"get", 64, getting(7, 1)},
	{"range", 8, getting(5, 100, clientv3.WithPrefix())},
	{"count", 8, getting(2, 10_000, clientv3.WithPrefix(), clientv3.WithCountOnly())},
}

// BenchmarkCPU reports the CPU time that three servers take for a call. Each iteration is a round of 2 s on the example and then
// on etcd. The figures are medians of the rounds.
func BenchmarkCPU(b *testing.B) {
	ours, theirs := startExample(b, 3), startEtcd(b, 3)
	for _, c := range []*cluster{ours, theirs} {
		fill(b, dial(b, c.endpoints...), "r/", 10_000, 1024)
	}
	for _, l := range loads {
		b.Run(l.name, func(b *testing.B) {
			var own, other, ratios []float64
			for b.Loop() {
				x, y := l.measure(b, ours), l.measure(b, theirs)
				own, other, ratios = append(own, x), append(other, y), append(ratios, x/y)
			}
			b.ReportMetric(0, "ns/op")
			for unit, rounds := range map[string][]float64{"example-µs": own, "etcd-µs": other, "ratio": ratios} {
				slices.Sort(rounds)
				b.ReportMetric(rounds[len(rounds)/2], unit)
			}
			b.Logf("the ratios are %.2f", ratios)
		})
	}
}

// measure returns the microseconds for a call.
func (l load) measure(b *testing.B, c *cluster) float64 {
	client := dial(b, c.endpoints...)
	defer client.Close()
	var callers sync.WaitGroup
	var calls atomic.Int64
	end, before := time.Now().Add(2*time.Second), c.cpu(b)
	for range l.callers {
		callers.Go(func() {
			for own := (&caller{Client: client, key: "c/" + cryptorand.Text()}); time.Now().Before(end); {
				if err := l.call(b.Context(), own, calls.Add(1)); err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	callers.Wait()
	time.Sleep(300 * time.Millisecond) // flushes that the calls have caused count too
	return float64((c.cpu(b) - before).Microseconds()) / float64(calls.Load())
}

// cpu returns the user and system time of all nodes. Source: proc_pid_stat(5).
func (c *cluster) cpu(b *testing.B) (sum time.Duration) {
	for _, n := range c.nodes {
		stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", n.PID()))
		must(b, err)
		for _, field := range strings.Fields(string(stat))[13:15] {
			ticks, err := strconv.Atoi(field)
			must(b, err)
			sum += time.Duration(ticks) * 10 * time.Millisecond
		}
	}
	return sum
}
