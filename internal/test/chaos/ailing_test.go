//go:build long

package chaos

import (
	"context"
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/client"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/kv/redis"
)

const (
	// ailingFor is how long each fault lasts.
	ailingFor = 30 * time.Second
	// coldRows is the number of rows that are on the disks only, so that most writes read a block.
	coldRows = 30_000
	// callPause is the pause of each caller between two calls.
	callPause = 100 * time.Millisecond
)

// ailments are lasting faults of one node.
var ailments = []struct {
	name  string
	begin func(c *cluster, victim int)
}{
	{"cut-off", func(c *cluster, victim int) {
		eachLink(victim, func(d direction) { c.wires.hold(d); c.wires.hold(d.reverse()) })
	}},
	{"not-heard", func(c *cluster, victim int) { eachLink(victim, c.wires.hold) }},
	{"hears-nothing", func(c *cluster, victim int) { eachLink(victim, func(d direction) { c.wires.hold(d.reverse()) }) }},
	{"slow-links", func(c *cluster, victim int) {
		eachLink(victim, func(d direction) {
			c.wires.delay(d, 700*time.Millisecond)
			c.wires.delay(d.reverse(), 700*time.Millisecond)
		})
	}},
	{"paused", func(c *cluster, victim int) { c.must(c.nodes[victim].pause()) }},
	{"slow-disk", func(c *cluster, victim int) { c.setDisk(victim, diskSlow) }},
	{"hung-disk", func(c *cluster, victim int) { c.setDisk(victim, diskHangs) }},
	{"hung-reads", func(c *cluster, victim int) { c.setDisk(victim, diskReadsHang) }},
	{"full-disk", func(c *cluster, victim int) { c.setDisk(victim, diskFull) }},
}

// eachLink calls f with the direction from a node to each other one.
func eachLink(from int, f func(direction)) {
	for to := range clusterSize {
		if to != from {
			f(direction{from, to})
		}
	}
}

func (c *cluster) setDisk(i int, fault string) {
	c.t.Helper()
	c.must(os.WriteFile(c.nodes[i].config.DiskFault, []byte(fault), 0o600))
}

// BenchmarkAiling measures the longest time without service while one node of three has a lasting fault. Nodes and
// client have their default settings, and the client begins at the ailing node. Run it with -benchtime=1x.
func BenchmarkAiling(b *testing.B) {
	for _, ailment := range ailments {
		for role, choose := range map[string]func(*cluster) int{"leader": (*cluster).leader, "follower": (*cluster).follower} {
			b.Run(ailment.name+"/"+role, func(b *testing.B) {
				c := newColdCluster(b)
				victim := choose(c)
				gaps := c.longestGaps(victim, func() { ailment.begin(c, victim) })
				for unit, gap := range gaps {
					b.ReportMetric(gap.Seconds(), unit)
				}
				b.ReportMetric(0, "ns/op")
			})
		}
	}
}

// BenchmarkSlowEverywhere counts the elections in five minutes in which each sync of every disk takes 3 s.
func BenchmarkSlowEverywhere(b *testing.B) {
	c := newColdCluster(b)
	leader := c.leader()
	before, err := c.status(leader, "")
	c.must(err)
	ctx, cancel := context.WithTimeout(b.Context(), 5*time.Minute)
	defer cancel()
	var callers sync.WaitGroup
	var answered service
	for i := range c.nodes {
		c.setDisk(i, diskSlow)
		for range 20 {
			callers.Go(func() { answered.repeat(ctx, func() bool { return c.incColdRow(ctx, i) }) })
		}
	}
	callers.Wait()
	after, err := c.status(leader, "")
	c.must(err)
	b.ReportMetric(float64(after.Term-before.Term), "elections")
	b.ReportMetric(float64(answered.count), "writes")
	b.ReportMetric(0, "ns/op")
}

func coldRow(i int) kv.Key { return kv.Key(fmt.Sprintf("%x", sha256.Sum256([]byte(fmt.Sprint(i))))) }

// newColdCluster starts a cluster with the default election timeout, whose rows are in no cache.
func newColdCluster(b *testing.B) *cluster {
	c := newCluster(b, settings{own: true, wired: true, resp: true, ailing: true, election: time.Second})
	on := c.dialFrom(0)
	var calls []quorate.Call
	for i := range coldRows {
		call, err := redis.Service.Call(kv.Inc{Key: coldRow(i)})
		c.must(err)
		calls = append(calls, call)
		if len(calls) == 1000 {
			for _, reply := range on.Execute(b.Context(), calls) {
				c.must(reply.Err)
			}
			calls = nil
		}
	}
	c.must(on.Close())
	for i := range c.nodes {
		c.stop(i)
		c.start(i)
		c.waitReady(i)
	}
	for i := range c.nodes {
		c.waitReady(i)
	}
	return c
}

// dialFrom returns a Go client that uses a node first, and learns of the others from it.
func (c *cluster) dialFrom(first int) *client.Client {
	c.t.Helper()
	on, err := client.Dial(redis.Service, c.nodes[first].config.RESP)
	c.must(err)
	return on
}

// incColdRow makes a write over HTTP, and reports whether it was acknowledged. Any goroutine may call it.
func (c *cluster) incColdRow(ctx context.Context, node int) bool {
	_, out := c.post(ctx, c.http, node, call{path: "/inc", body: keyBody(string(coldRow(rand.IntN(coldRows))))})
	return out == acknowledged
}

// longestGaps begins a fault, and returns the longest time without service for each kind of caller.
func (c *cluster) longestGaps(victim int, begin func()) map[string]time.Duration {
	const warmUp = 2 * time.Second
	ctx, cancel := context.WithTimeout(c.t.Context(), warmUp+ailingFor)
	defer cancel()
	var callers sync.WaitGroup
	served := make(map[*service]string) // the unit under which each caller is reported
	run := func(unit string, f func(*service)) {
		s := &service{last: time.Now()}
		served[s] = unit
		callers.Go(func() { f(s) })
	}
	repeat := func(unit string, call func() bool) { run(unit, func(s *service) { s.repeat(ctx, call) }) }
	eachLink(victim, func(d direction) {
		repeat("s-healthy-nodes", func() bool { return c.incColdRow(ctx, d.to) })
		repeat("s-healthy-nodes", func() bool {
			_, out := c.post(ctx, c.http, d.to, call{path: "/get", body: keyBody(string(coldRow(rand.IntN(coldRows))))})
			return out.answered()
		})
	})
	writer, reader, watcher := c.dialFrom(victim), c.dialFrom(victim), c.dialFrom(victim)
	defer writer.Close()
	defer reader.Close()
	defer watcher.Close()
	repeat("s-client-write", func() bool {
		_, err := quorate.Do(ctx, writer, kv.Inc{Key: coldRow(rand.IntN(coldRows))})
		return err == nil
	})
	repeat("s-client-read", func() bool {
		_, err := quorate.Ask(ctx, reader, kv.Get{Key: coldRow(rand.IntN(coldRows))})
		return err == nil
	})
	status, err := c.status(victim, "")
	c.must(err)
	run("s-client-watch", func(s *service) {
		for _, err := range kv.Watch(ctx, watcher, status.Revision) {
			if err == nil {
				s.note()
			}
		}
	})
	time.Sleep(warmUp)
	begin()
	callers.Wait()
	gaps := make(map[string]time.Duration)
	for s, unit := range served {
		gaps[unit] = max(gaps[unit], s.longest, time.Since(s.last))
	}
	return gaps
}

// service notes when calls succeed.
type service struct {
	// mu guards the fields below.
	mu    sync.Mutex
	count int
	// last is the time of the last success, and longest the longest time between two.
	last    time.Time
	longest time.Duration
}

func (s *service) note() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.count++
	s.longest = max(s.longest, time.Since(s.last))
	s.last = time.Now()
}

// repeat makes one call after the other until ctx ends.
func (s *service) repeat(ctx context.Context, call func() bool) {
	for ; ctx.Err() == nil; time.Sleep(callPause) {
		if call() {
			s.note()
		}
	}
}
