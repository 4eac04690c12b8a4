package demo

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/values"
)

const (
	// clientCount is the number of clients, and callInterval how often each increments: 300 calls a second in all.
	// Their ids are remembered for an hour, so they take an eighth of the limit.
	clientCount  = 6
	callInterval = 20 * time.Millisecond
	// attemptMax is after how long a client tries the next node.
	attemptMax = time.Second
)

// Counts is what the clients have seen.
type Counts struct {
	// Acknowledged counts the increments that were answered, and Retried those of them that took several attempts.
	Acknowledged int64 `json:"acknowledged"`
	Retried      int64 `json:"retried"`
	// Lost and Doubled count by how much replies were below and above the last one plus 1. A key that is changed by
	// hand counts too.
	Lost    int64 `json:"lost"`
	Doubled int64 `json:"doubled"`
	// LongestMS is the longest time from a call to its answer.
	LongestMS int64 `json:"longest_ms"`
	// Paused is true if the clients begin no more calls, and Waiting counts those under way.
	Paused  bool `json:"paused"`
	Waiting int  `json:"waiting"`
}

// clients increment counters, each its own, through all nodes in turn.
type clients struct {
	cluster *Cluster
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup
	paused  atomic.Bool

	// mu guards seen.
	mu   sync.Mutex
	seen Counts
}

func newClients(cluster *Cluster) *clients {
	c := &clients{cluster: cluster}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	return c
}

func (c *clients) start() {
	for i := range clientCount {
		c.running.Go(func() { c.run(i) })
	}
}

func (c *clients) stop() {
	c.cancel()
	c.running.Wait()
}

func (c *clients) counts() Counts {
	c.mu.Lock()
	defer c.mu.Unlock()
	counts := c.seen
	counts.Paused = c.paused.Load()
	return counts
}

func (c *clients) count(change func(*Counts)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change(&c.seen)
}

func keyOf(client int) kv.Key { return kv.Key(fmt.Sprint("demo:client-", client+1)) }

// sumOf returns the sum of the counters of all clients.
func sumOf(view *quorate.View) (sum int64) {
	for i := range clientCount {
		if value, err := (kv.Get{Key: keyOf(i)}).Read(view); err == nil {
			sum += value.Int()
		}
	}
	return sum
}

// run is one client.
func (c *clients) run(client int) {
	ticker := time.NewTicker(callInterval)
	defer ticker.Stop()
	tick := func() bool {
		select {
		case <-ticker.C:
			return true
		case <-c.ctx.Done():
			return false
		}
	}
	through, last := client%nodes, int64(0)
	for call := 1; tick(); call++ {
		if call%100 == 0 {
			through = client % nodes // back to its own node, which may run again
		}
		if c.paused.Load() {
			continue
		}
		c.count(func(seen *Counts) { seen.Waiting++ })
		began, id := time.Now(), quorate.CallID(fmt.Sprint(keyOf(client), "/", call))
		value, err := c.attempt(through, keyOf(client), id)
		retried := err != nil
		for ; err != nil; value, err = c.attempt(through, keyOf(client), id) {
			if through = (through + 1) % nodes; !tick() {
				return
			}
		}
		c.count(func(seen *Counts) { seen.add(value-last, retried, time.Since(began)) })
		last = value
	}
}

// attempt increments a key through a node. Under its id that takes effect once, however often it is sent.
func (c *clients) attempt(through int, key kv.Key, id quorate.CallID) (int64, error) {
	ctx, cancel := context.WithTimeout(c.ctx, attemptMax)
	defer cancel()
	l := c.cluster.lives[through].Load()
	if l.state == Paused {
		<-ctx.Done()
	}
	if l.state == Paused || l.state == Killed {
		return 0, errNoNode
	}
	value, err := quorate.Do(ctx, l.Node, kv.Inc{Key: key}, quorate.Once(id))
	if quorate.CodeOf(err) == quorate.CodeWrongType || quorate.CodeOf(err) == quorate.CodeOverflow {
		// A visitor has changed the key. The client begins again, and counts its increments as lost.
		_, err = quorate.Do(ctx, l.Node, kv.Put{Key: key, Value: values.Int(1)}, quorate.Once(id+"/put"))
		value = 1
	}
	return value, err
}

// add counts an answer that is so much higher than the last one.
func (seen *Counts) add(higher int64, retried bool, took time.Duration) {
	seen.Waiting--
	seen.Acknowledged++
	seen.Lost += max(1-higher, 0)
	seen.Doubled += max(higher-1, 0)
	seen.LongestMS = max(seen.LongestMS, took.Milliseconds())
	if retried {
		seen.Retried++
	}
}
