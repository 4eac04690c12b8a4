package quoratetest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/backoff"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/retry"
)

const (
	// attemptTimeout bounds one attempt at a call: about two election timeouts.
	attemptTimeout = 400 * time.Millisecond
	// attemptsMax is how often a call with an id is sent while its outcome is unknown. With the
	// pauses that lasts until long after the faults.
	attemptsMax = 250
	// pauseMax is the longest pause between two calls.
	pauseMax = 5 * time.Millisecond
	// staleMax is the largest age that a stale query allows.
	staleMax = 2 * time.Second
	// unknownMax is how many commands of a part may have an unknown outcome. All later ones there
	// carry an id, so that their outcome can be found out.
	unknownMax = 3
	// functionsOneIn is the share of the calls of a rolling upgrade that run in an Update or a View.
	functionsOneIn = 5
)

// worker makes one call after the other.
type worker struct {
	*round
	number int
	random *rand.Rand
	made   int
}

// run makes calls until quit ends.
func (c *worker) run(quit context.Context) {
	for quit.Err() == nil {
		backoff.Sleep(quit, time.Millisecond+time.Duration(c.random.Int64N(int64(pauseMax))))
		if c.callsLeft.Load() > 0 {
			c.callsLeft.Add(-1)
			c.callOnce()
		}
	}
}

// callOnce makes one call, and repeats it under its id until its outcome is known.
func (c *worker) callOnce() {
	made := c.trial.generator(c.random)
	release := c.trial.releaseOf(made)
	call := generatedCall(c.recorder, release, made)
	op, _ := bridge.Lookup(release, &call)
	o := &operation{
		caller: c.number, call: made, text: describe(call),
		part: c.trial.model.part(made), writes: op.Writes(),
	}
	c.made++
	if c.trial.upgrades && c.random.IntN(functionsOneIn) == 0 {
		c.callInFunction(o, call, c.random.IntN(2) == 0)
		return
	}
	// Draw all numbers always, so that later ones do not depend on the kind of call.
	anonymous, aged, age := c.random.IntN(8) == 0, c.random.IntN(3) == 0, c.random.Int64N(int64(staleMax))
	switch {
	case !o.writes && aged:
		o.stale, call.StaleMax = true, time.Duration(1+age)
	case o.writes && (!anonymous || c.history.unknownCount(o.part) >= unknownMax):
		call.ID = quorate.CallID(fmt.Sprintf("%d-%d", c.number, c.made))
	}
	c.history.begin(o)
	unknown := false
	for range attemptsMax {
		reply := c.attempt(call)
		switch {
		case isResult(reply):
			c.history.finish(o, reply, true)
			return
		case retry.OutcomeUnknown(reply.Err):
			unknown = true
		case !unknown:
			// No attempt was applied.
			c.history.drop(o, reply.Err)
			if c.trial.upgrades {
				c.callsLeft.Add(1) // an outage must not use up the calls of a stage
			}
			return
		}
		if call.ID == "" {
			break
		}
		backoff.Sleep(c.over, pauseMax)
	}
	c.history.finish(o, quorate.Reply{}, false)
}

// generatedCall returns the call of a command or query that a generator returned.
func generatedCall(t testing.TB, service *quorate.Service, operation any) quorate.Call {
	t.Helper()
	call, err := service.Call(operation)
	if err != nil {
		t.Fatalf("the generator returned %#v: %v", operation, err)
	}
	// Some calls must stay without an id, so that their outcome may stay unknown.
	bridge.Raw(&call).Once = false
	return call
}

// randomNode returns a running node, if there is one.
func (c *worker) randomNode() *Node {
	all := c.nodes.all()
	first := c.random.IntN(len(all))
	for i := range all {
		if n := all[(first+i)%len(all)]; n.running() != nil {
			return n
		}
	}
	return all[first]
}

// attempt sends a call through a random node.
func (c *worker) attempt(call quorate.Call) quorate.Reply {
	n := c.randomNode()
	ctx, cancel := context.WithTimeout(c.over, attemptTimeout)
	defer cancel()
	return n.Execute(ctx, []quorate.Call{call})[0]
}
