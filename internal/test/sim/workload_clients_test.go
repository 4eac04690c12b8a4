package sim_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
)

// keyring holds the keys that clients use. Each is replaced after a while, because porcupine needs
// time exponential in the number of overlapping operations.
type keyring struct {
	mu    sync.Mutex
	limit int
	slots []slot
}

// slot is one key of the ring.
type slot struct {
	generation int
	operations int
	unknown    int
	// seen is the last known value, which cas expects.
	seen content
}

// unknownMax is how many operations of unknown outcome a key may have before it is replaced. Each
// of them may take effect at any later time.
const unknownMax = 3

func newKeyring(l load) *keyring {
	return &keyring{limit: l.KeyOps, slots: make([]slot, l.Keys)}
}

// next returns a key for one more operation, and its last known value.
func (k *keyring) next(i int) (key string, seen content) {
	k.mu.Lock()
	defer k.mu.Unlock()
	s := &k.slots[i]
	if s.operations >= k.limit || s.unknown >= unknownMax {
		*s = slot{generation: s.generation + 1}
	}
	s.operations++
	return k.name(i), s.seen
}

func (k *keyring) name(i int) string {
	return fmt.Sprintf("k%d.%d", i, k.slots[i].generation)
}

// update records the value that an operation showed.
func (k *keyring) update(o *operation) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for i := range k.slots {
		if k.name(i) != o.Key {
			continue
		}
		switch {
		case o.Outcome == unknown && o.writes():
			k.slots[i].unknown++
		case o.Outcome != answered:
		case o.Answer.Code == "" && o.Name != "delete":
			k.slots[i].seen = o.Answer.Value
		case o.Answer.Code == quorate.CodeConflict:
			k.slots[i].seen = o.Answer.There
		default:
			k.slots[i].seen = ""
		}
	}
}

// names returns the current keys.
func (k *keyring) names() []string {
	k.mu.Lock()
	defer k.mu.Unlock()
	var names []string
	for i := range k.slots {
		names = append(names, k.name(i))
	}
	return names
}

// clients call until they are told to stop.
type clients struct {
	sim  *simulation
	ring *keyring
	// tokens makes every write of a run unique.
	tokens atomic.Int64
	// count is the number of clients.
	count atomic.Int64
	quit  context.Context
	calls sync.WaitGroup
}

// client is one client: one goroutine with one call at a time, except for duplicates.
type client struct {
	*clients
	number int
	route  route
	random *rand.Rand
	// answeredCalls holds answered operations with an id, to be repeated later.
	answeredCalls []*operation
	made          int
}

// clientsOf returns the clients of a run. They can be used once newCoreWorkloads has returned.
func clientsOf(w *simulation) *clients { return stateOf[clients](w) }

func (c *clients) start() {
	for range c.sim.plan.Load.Clients {
		one := c.client()
		one.route = routeOf(c.sim.plan, one.number)
		c.calls.Go(one.run)
	}
}

// client returns a new client.
func (c *clients) client() *client {
	i := int(c.count.Add(1))
	return &client{clients: c, number: i, random: source(c.sim.plan.Seed, fmt.Sprintf("client %d", i))}
}

// executeFor makes a node, which should lead, execute a command for the given time.
func (c *clients) executeFor(node int, takes time.Duration) {
	one := c.client()
	o := one.draw()
	for !o.writes() {
		o = one.draw()
	}
	o.Takes = takes
	o.call = callOf(o)
	one.begin(o)
	one.attempt(node, []*operation{o})
	one.finish(o)
}

// hang sends a command that does not return before the cluster is closed. It must not be answered
// as if it had.
func (c *clients) hang(node int, reads bool) {
	one := c.client()
	o := &operation{Client: one.number, Name: "hang", Token: c.tokens.Add(1), Takes: 2 * c.sim.plan.CallTimeout}
	o.call = mustCall(hang{o.Token, c.sim.began.Add(c.sim.plan.hangs()), reads})
	one.begin(o)
	one.attempt(node, []*operation{o})
	if o.Outcome == answered {
		c.sim.fail("answers", "operation %d, which hangs, was answered %+v", o.Number, o.Answer)
	}
}

func (c *client) run() {
	for c.quit.Err() == nil && c.sim.ctx.Err() == nil {
		c.think()
		node := c.pickNode()
		switch n := c.random.IntN(100); {
		case n < 6 && len(c.answeredCalls) > 0:
			c.repeatOld(node)
		case n < 6+c.sim.plan.Load.Slices:
			c.slice(node, 2+c.random.IntN(4))
		default:
			c.slice(node, 1)
		}
	}
}

// think pauses between calls, at least for a moment, because otherwise virtual time would stand
// still. The pause grows with the number of calls: a seed with eager clients would cost as much
// real time as twenty others.
func (c *client) think() {
	pause := c.sim.plan.Load.Think * time.Duration(1+c.made/100)
	c.sim.sleep(time.Millisecond + time.Duration(c.random.Int64N(int64(pause)+int64(time.Millisecond))))
}

// pickNode returns a node to call, preferably a running one. It draws one number in any case.
func (c *client) pickNode() int {
	n := len(c.sim.machines)
	first := c.random.IntN(n)
	for i := range n {
		if at := (first + i) % n; c.sim.machines[at].running() != nil {
			return at
		}
	}
	return first
}

// slice sends several operations in one call through a node.
func (c *client) slice(node, count int) {
	operations := make([]*operation, count)
	for i := range operations {
		operations[i] = c.draw()
	}
	// Either all operations of a slice allow stale reads or none.
	if slices.ContainsFunc(operations, func(o *operation) bool { return o.Stale == 0 }) {
		for _, o := range operations {
			o.Stale, o.call.StaleMax = 0, 0
		}
	}
	if count > 1 && operations[0].ID != "" && operations[0].writes() && c.random.IntN(4) == 0 {
		operations[count-1] = operations[0] // the same call twice in one slice
	}
	double := count == 1 && operations[0].ID != "" && c.random.IntN(8) == 0
	other := c.pickNode()
	for i, o := range operations {
		if i == 0 || o != operations[0] {
			c.begin(o)
		}
	}
	if double {
		var both sync.WaitGroup
		both.Go(func() { c.attempt(other, operations) })
		c.attempt(node, operations)
		both.Wait()
	} else {
		c.attempt(node, operations)
	}
	for i, o := range operations {
		if i == 0 || o != operations[0] {
			c.finish(o)
		}
	}
}

// draw returns a random operation.
func (c *client) draw() *operation {
	r, l := c.random, c.sim.plan.Load
	c.made++
	o := &operation{Client: c.number}
	token := c.tokens.Add(1)
	var seen content
	o.Key, seen = c.ring.next(r.IntN(l.Keys))
	switch n := r.IntN(100); {
	case n < l.Reads:
		o.Name = "get"
		if r.IntN(100) < l.Stale && c.route == routeEmbedded { // an age does not include the way to a remote client
			o.Stale = between(r, time.Millisecond, 2*time.Second)
		}
	case n < l.Reads+(100-l.Reads)*4/10:
		o.Name, o.By, o.Noted = "inc", token, token%3 == 0 && c.sim.plan.mixed()
	case n < l.Reads+(100-l.Reads)*6/10:
		o.Name, o.Put = "put", c.newValue(token)
	case n < l.Reads+(100-l.Reads)*9/10:
		o.Name, o.Put = "cas", c.newValue(token)
		if r.IntN(10) > 0 {
			o.Expect = seen
		}
	default:
		o.Name = "delete"
	}
	if o.writes() {
		o.Token, o.Takes = token, c.duration()
		if r.IntN(100) < l.IDs {
			o.ID = quorate.CallID(fmt.Sprintf("c%d-%d", c.number, c.made))
		}
		o.Once = o.ID == "" && token%2 == 0
	}
	o.call = callOf(o)
	return o
}

// duration returns how long a command runs.
func (c *client) duration() time.Duration {
	switch n := c.random.IntN(200); {
	case !c.sim.plan.Load.Slow || n >= 50:
		return 0
	case n == 0 && c.sim.faultsDone.Err() == nil:
		return time.Duration(c.random.Int64N(int64(commandTimeMax)))
	}
	return time.Duration(c.random.Int64N(int64(commandTimeUsual)))
}

// newValue returns a value that no other operation stores, mostly an integer, so that inc works on
// it.
func (c *client) newValue(token int64) content {
	if c.random.IntN(3) > 0 {
		return content(fmt.Sprintf("i%d", token*1_000_000))
	}
	return content(fmt.Sprintf("s%d%s", token, strings.Repeat("x", c.random.IntN(c.sim.plan.Load.ValueBytes))))
}

func (c *client) begin(o *operation) {
	o.floor = c.sim.replySeen(0)
	stateOf[history](c.sim).begin(o)
}

// tries is how often a call of unknown outcome is repeated with its id.
const tries = 6

// finish repeats an operation with an id through other nodes while its outcome is unknown, and then
// keeps it for later.
func (c *client) finish(o *operation) {
	for range tries {
		o.mu.Lock()
		open := o.Outcome == unknown && o.ID != ""
		o.mu.Unlock()
		if !open || c.quit.Err() != nil || c.sim.ctx.Err() != nil {
			break
		}
		c.think()
		// A command that is always abandoned is a fault: each attempt blocks the leader again.
		if o.Takes >= c.sim.plan.CallTimeout && c.sim.faultsDone.Err() != nil {
			break
		}
		c.attempt(c.pickNode(), []*operation{o})
	}
	c.ring.update(o)
	if o.Outcome == answered {
		c.sim.activateFeature("counters")
	}
	if o.ID != "" && o.Outcome == answered {
		c.answeredCalls = append(c.answeredCalls, o)
	}
}

// repeatOld repeats an old call, which must get its first reply. With other content the same id
// must be refused.
func (c *client) repeatOld(node int) {
	o := c.answeredCalls[c.random.IntN(len(c.answeredCalls))]
	if c.random.IntN(3) > 0 {
		c.attempt(node, []*operation{o})
		return
	}
	forged := c.draw()
	token := c.tokens.Add(1)
	forged.Name, forged.By, forged.Token, forged.ID, forged.Put, forged.Expect, forged.Stale = "inc", token, token, o.ID, "", "", 0
	forged.call = callOf(forged)
	c.begin(forged)
	c.attempt(node, []*operation{forged})
	if forged.Outcome == answered {
		c.sim.fail("answers", "id %s was accepted for %q although it belongs to %q", o.ID, bridge.Raw(&forged.call).Args, bridge.Raw(&o.call).Args)
	}
}

// attempt sends operations through a node once and records the replies.
func (c *client) attempt(at int, operations []*operation) {
	calls, timeout := make([]quorate.Call, len(operations)), c.sim.plan.Load.Timeout
	for i, o := range operations {
		calls[i] = o.call
		timeout += o.Takes
		if o.Takes > commandTimeUsual {
			// The command may begin at its deadline, and all other writes wait for it.
			c.sim.disturb(timeout + o.Takes)
		}
	}
	floor := c.sim.replySeen(0)
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	replies, sent, received := c.send(ctx, at, operations, calls)
	switch {
	case !sent:
		for _, o := range operations {
			o.recordRefused(c.sim, at, "no node")
		}
		return
	case !received:
		for _, o := range operations {
			o.recordUnknown(c.sim, at)
		}
		return
	case len(replies) != len(calls):
		c.sim.fail("answers", "%d replies to %d calls", len(replies), len(calls))
		return
	}
	newest := uint64(0)
	for i, o := range operations {
		o.recordReply(c.sim, at, replies[i], floor)
		// Calls without an id take effect in the order of their revisions. The Go client gives each call an id.
		if o.ID == "" && c.route != routeGoClient && replies[i].Revision > 0 {
			if replies[i].Revision < newest {
				c.sim.fail("order", "operation %d took effect at revision %d, before an earlier operation of its slice, at revision %d", o.Number, replies[i].Revision, newest)
			}
			newest = replies[i].Revision
		}
	}
}

// retryUnknown draws an operation that runs for a given time, and repeats it as if its first outcome were unknown.
func (c *clients) retryUnknown(takes time.Duration) {
	one := c.client()
	o := one.draw()
	o.Takes = takes
	o.call = callOf(o)
	one.begin(o)
	o.recordUnknown(c.sim, 0)
	c.calls.Go(func() { one.finish(o) })
}

// readAll reads every key once more through every node.
func (c *clients) readAll() {
	reader := c.client()
	for _, key := range c.ring.names() {
		for _, p := range c.sim.survivors() {
			if c.sim.ctx.Err() != nil {
				return
			}
			o := &operation{Client: reader.number, Name: "get", Key: key}
			o.call = callOf(o)
			reader.begin(o)
			reader.attempt(p.index, []*operation{o})
		}
	}
}

// readEverywhere reads through each node several times within one round trip.
func (c *clients) readEverywhere() {
	w := c.sim
	var reading sync.WaitGroup
	for range 4 {
		for _, p := range w.machines {
			reader := c.client()
			o := &operation{Client: reader.number, Name: "get"}
			o.Key, _ = c.ring.next(0)
			o.call = callOf(o)
			reading.Go(func() {
				reader.begin(o)
				reader.attempt(p.index, []*operation{o})
			})
		}
		w.sleep(w.plan.Links.Delay / 2)
	}
	reading.Wait()
}
