//go:build long

package chaos

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"time"
)

// load is clients that run all kinds of operations on integers under a few keys, through all nodes,
// and record the results.
type load struct {
	on      *cluster
	history *history
	figures *figures
	keys    *keys
	ids     *idBudget
	name    string        // of the round, as part of keys and ids
	pause   time.Duration // of each client after each operation
	clients sync.WaitGroup
	made    atomic.Int64 // numbers the values and ids
	stopped atomic.Bool

	// mu guards samples, which are calls with an id that are repeated later.
	mu      sync.Mutex
	samples []sample
}

const (
	loadClients = 12
	// callTimeout is sent to the node. The client waits a little longer, so that it usually
	// receives an outcome.
	callTimeout   = 1500 * time.Millisecond
	clientTimeout = 2 * time.Second
	// attemptsMax bounds the attempts of a call with an id. Without any answer they take 16 s, and
	// the outcome is unknown.
	attemptsMax = 8
	// samplesMax bounds the calls that are repeated through each node after a round.
	samplesMax = 100
)

// sample is a call and its first answer.
type sample struct {
	call  call
	first answer
}

func startLoad(on *cluster, name string, seed uint64, h *history, f *figures, ids *idBudget) *load {
	l := &load{on: on, name: name, history: h, figures: f, ids: ids, keys: newKeys(name)}
	l.start(seed)
	return l
}

func (l *load) start(seed uint64) {
	for i := range loadClients {
		l.clients.Go(func() { l.run(i, rand.New(rand.NewPCG(seed, uint64(i)))) })
	}
}

// finish waits for the calls in progress and ends the load.
func (l *load) finish() {
	l.stopped.Store(true)
	l.clients.Wait()
}

func (l *load) run(i int, random *rand.Rand) {
	client := newClient(clientTimeout)
	defer client.CloseIdleConnections()
	for !l.stopped.Load() {
		o, key := l.draw(random)
		o.Client = i
		if o.writes() && random.IntN(3) == 0 && l.ids.take() {
			l.once(client, random, o)
		} else {
			l.plain(client, random, o)
		}
		l.history.note(o)
		l.figures.note(o)
		l.keys.saw(key, o)
		time.Sleep(l.pause)
		if !o.Outcome.answered() {
			time.Sleep(10 * time.Millisecond) // a node that is down refuses at once
		}
	}
}

// draw returns the next operation of a client.
func (l *load) draw(random *rand.Rand) (*operation, *key) {
	key, last := l.keys.draw(random)
	o := &operation{Key: key.name}
	// Values are far apart, so that increments of one do not reach another.
	unique := l.made.Add(1) * 1000
	switch n := random.IntN(10); {
	case n < 4:
		o.Name = get
	case n < 6:
		o.Name, o.Value = inc, 1+random.Int64N(9)
	case n < 8:
		o.Name, o.Value, o.Expect = cas, unique, last
	case n < 9:
		o.Name, o.Value = put, unique
	default:
		o.Name = remove
	}
	return o, key
}

// call returns the operation as an HTTP call.
func (o *operation) call() call {
	body := `{"key":` + strconv.Quote(o.Key)
	switch o.Name {
	case put, inc, cas:
		body += fmt.Sprintf(`,"value":%d`, o.Value)
	}
	if o.Name == cas && o.Expect.Found {
		body += fmt.Sprintf(`,"expect":%d`, o.Expect.Value)
	}
	return call{path: "/v1/" + o.Name, body: body + "}", id: o.ID, timeout: callTimeout}
}

// plain sends an operation once.
func (l *load) plain(client *http.Client, random *rand.Rand, o *operation) {
	o.Call = l.history.now()
	a, out := l.on.post(context.Background(), client, random.IntN(clusterSize), o.call())
	o.Return = l.history.now()
	l.conclude(o, a, out)
}

// once sends an operation with an id until it is answered, through one node after the other, and
// sometimes through two at the same time.
func (l *load) once(client *http.Client, random *rand.Rand, o *operation) {
	o.ID = fmt.Sprintf("%s-%d", l.name, l.made.Add(1))
	node, width := random.IntN(clusterSize), 1+random.IntN(6)/5
	doubt := false
	o.Call = l.history.now()
	for attempt := 0; attempt < attemptsMax && (attempt == 0 || !l.stopped.Load()); attempt++ {
		first, answered := answer{}, notApplied
		for _, got := range l.send(client, o.call(), node, width) {
			doubt = doubt || got.outcome == unknown
			switch {
			case !got.outcome.answered():
			case answered == notApplied:
				first, answered = got.answer, got.outcome
			default:
				l.compare(o.call(), first, got.answer)
			}
		}
		if answered != notApplied {
			o.Return = l.history.now()
			l.conclude(o, first, answered)
			l.again(client, random, o.call(), first)
			return
		}
		node++
		time.Sleep(20 * time.Millisecond)
	}
	if doubt {
		o.Outcome = unknown
	} else {
		o.Outcome = notApplied
	}
}

// attempt is the result of sending a call once.
type attempt struct {
	answer  answer
	outcome outcome
}

// send sends a call through several nodes at the same time.
func (l *load) send(client *http.Client, call call, node, width int) []attempt {
	attempts := make([]attempt, width)
	var sending sync.WaitGroup
	for i := range attempts {
		sending.Go(func() {
			a, out := l.on.post(context.Background(), client, (node+i)%clusterSize, call)
			attempts[i] = attempt{a, out}
		})
	}
	sending.Wait()
	return attempts
}

// again sometimes repeats a call that was answered, at once or after the round.
func (l *load) again(client *http.Client, random *rand.Rand, call call, first answer) {
	if random.IntN(4) == 0 {
		if a, out := l.on.post(context.Background(), client, random.IntN(clusterSize), call); out.answered() {
			l.compare(call, first, a)
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.samples) < samplesMax {
		l.samples = append(l.samples, sample{call, first})
	} else {
		l.samples[random.IntN(samplesMax)] = sample{call, first}
	}
}

// compare checks that two answers to one id are the same.
func (l *load) compare(call call, first, other answer) {
	l.figures.repeats.Add(1)
	if !first.same(other) {
		l.on.t.Errorf("%s %s under id %s was answered %v and then %v", call.path, call.body, call.id, first, other)
	}
}

// conclude sets the result of an operation.
func (l *load) conclude(o *operation, a answer, out outcome) {
	o.Outcome, o.Error = out, a.Error
	if !ordinary(o, a) {
		l.on.t.Errorf("%s %s was answered %v", o.Name, o.Key, a)
	}
	if !out.answered() {
		return
	}
	if o.Name == remove {
		o.Answer.Found = string(a.Value) == "true"
		return
	}
	var err error
	if o.Answer.Value, o.Answer.Found, err = a.integer(); err != nil {
		l.on.t.Errorf("%s %s: %v", o.Name, o.Key, err)
	}
}

// ordinary reports whether this load may receive an answer.
func ordinary(o *operation, a answer) bool {
	switch a.Code {
	case "", "unavailable", "overloaded":
		return true
	case "not_found":
		return o.Name == get
	case "conflict":
		return o.Name == cas
	}
	return false
}

// checkLater reads each key through each node, and repeats answered calls with an id through each
// node. The cluster is healthy and the load has ended.
func (l *load) checkLater() {
	l.on.t.Helper()
	for _, name := range l.history.names() {
		for node := range clusterSize {
			o := &operation{Client: loadClients, Name: get, Key: name}
			o.Call = l.history.now()
			a, out := l.on.ask(node, o.call())
			o.Return = l.history.now()
			l.conclude(o, a, out)
			if !out.answered() {
				l.on.t.Errorf("node %d of a healthy cluster does not answer a read: %v", node, a)
			}
			l.history.note(o)
			l.figures.note(o)
		}
	}
	for _, s := range l.samples {
		for node := range clusterSize {
			a, out := l.on.ask(node, s.call)
			if !out.answered() {
				l.on.t.Errorf("node %d of a healthy cluster does not answer a repeated call: %v", node, a)
				continue
			}
			l.compare(s.call, s.first, a)
		}
	}
}
