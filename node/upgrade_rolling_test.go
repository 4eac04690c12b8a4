package node_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/node"
)

// rolling calls a cluster while its nodes are upgraded one by one.
type rolling struct {
	c *cluster
	// nodes holds the running nodes; nil for one that is down.
	nodes [3]atomic.Pointer[node.Node]
	// quit stops the callers.
	quit                context.Context
	sold, bought, given atomic.Int64
	attempts, failures  atomic.Int64
}

// until sends a call with an ID through one node after the other until it succeeds.
func (r *rolling) until(random *rand.Rand, call quorate.Call) (reply quorate.Reply) {
	for began := time.Now(); time.Since(began) < time.Minute; {
		n := r.nodes[random.IntN(len(r.nodes))].Load()
		if n != nil {
			ctx, cancel := context.WithTimeout(r.c.t.Context(), 500*time.Millisecond)
			reply = n.Execute(ctx, []quorate.Call{call})[0]
			cancel()
			r.attempts.Add(1)
			if reply.Err == nil {
				return reply
			}
			r.failures.Add(1)
			// A node with the older program refuses operations and arguments that it does not know.
			unready := []quorate.Code{quorate.CodeUnavailable, quorate.CodeUnknownOperation, quorate.CodeInvalid}
			if !slices.Contains(unready, quorate.CodeOf(reply.Err)) {
				r.c.t.Errorf("%s %q returned %v", call.Name, bridge.Raw(&call).Args, reply.Err)
				return reply
			}
		}
		time.Sleep(time.Duration(1+random.IntN(20)) * time.Millisecond)
	}
	r.c.t.Errorf("%s %q got no reply within a minute: %v", call.Name, bridge.Raw(&call).Args, reply.Err)
	return reply
}

// run makes calls until quit ends. It completes each call that it began.
func (r *rolling) run(number int) {
	random := rand.New(rand.NewPCG(1, uint64(number)))
	for i := 0; r.quit.Err() == nil; i++ {
		line, counter := "SELL book 1", &r.sold
		switch {
		case number%4 == 0:
			line, counter = "GIFT book", &r.given
		case number%4 == 1:
			line, counter = "SELL pen 1 ann", &r.bought
		}
		call := shopCall(line)
		call.ID = quorate.CallID(fmt.Sprintf("%d-%d", number, i))
		if r.until(random, call).Err == nil {
			counter.Add(1)
		}
		time.Sleep(time.Duration(1+random.IntN(20)) * time.Millisecond)
	}
}

// threeShop has one more operation and one more argument than olderShop. Its SELL also writes a
// note that would differ between any two nodes that execute it.
var threeShop = quorate.Define("shop", shelf, notes, quorate.Write[sellNoted]("SELL", ""), quorate.Read[sold]("SOLD", ""), quorate.Write[gift]("GIFT", ""))

var notes = quorate.NewTable[string, string]("notes")

type sellNoted sellTo

func (s sellNoted) Apply(tx *quorate.Tx) (int64, error) {
	note := fmt.Sprintf("%v %d", time.Now(), rand.Uint64())
	for word := range map[string]bool{"a": true, "b": true, "c": true} {
		note += word
	}
	notes.Put(tx, "note", note)
	return sellTo(s).Apply(tx)
}

func TestUpgrade_Rolling_UnderLoad(t *testing.T) {
	testkit.Long(t)
	inBubble(t, func(t *testing.T) {
		c := startShop(t, olderShop, olderShop, olderShop)
		defer c.close()
		quit, end := context.WithCancel(t.Context())
		r := &rolling{c: c, quit: quit}
		for i, n := range c.nodes {
			r.nodes[i].Store(n)
		}
		var callers sync.WaitGroup
		for i := range 24 {
			callers.Go(func() { r.run(i) })
		}
		for _, i := range []int{1, 2, 0} {
			time.Sleep(time.Second)
			r.nodes[i].Store(nil)
			c.upgrade(i, threeShop)
			r.nodes[i].Store(c.nodes[i])
		}
		upgraded := time.Now()
		for r.given.Load() == 0 || r.bought.Load() == 0 {
			time.Sleep(time.Millisecond)
			if time.Since(upgraded) > 3*time.Second {
				t.Fatalf("%v after the upgrade, %d were given and %d bought", time.Since(upgraded), r.given.Load(), r.bought.Load())
			}
		}
		took := time.Since(upgraded)
		time.Sleep(time.Second)
		end()
		callers.Wait()
		c.converged()
		t.Logf("%d sold, %d bought, %d given, the first %v after the upgrade; %d attempts, %d of them failed",
			r.sold.Load(), r.bought.Load(), r.given.Load(), took, r.attempts.Load(), r.failures.Load())
		for i := range c.nodes {
			c.mustAnswer(i, "SOLD book", r.sold.Load())
			c.mustAnswer(i, "SOLD pen", r.bought.Load())
			c.mustAnswer(i, "GIFT book", r.given.Load()+int64(i+1))
		}
		if r.sold.Load() == 0 || r.failures.Load() == 0 {
			t.Error("nothing was sold, or no call met the upgrade")
		}
	})
}
