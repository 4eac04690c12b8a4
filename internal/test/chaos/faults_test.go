//go:build long

package chaos

import (
	"cmp"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/test/procs"
)

// fault disturbs the cluster for some time. A seed decides all of it, except which node is the
// leader at that moment.
type fault struct {
	kind faultKind
	at   time.Duration // since the beginning of the round
	// lasts is how long the fault lasts.
	lasts time.Duration
	// leader selects the current leader, if there is one, instead of node. other selects another
	// node by its distance.
	leader      bool
	node, other int
	delay       time.Duration
}

// faultKind is what a fault does.
type faultKind string

const (
	faultKill    faultKind = "kill"    // SIGKILL, then a restart
	faultRestart faultKind = "restart" // SIGTERM, then a restart
	faultPause   faultKind = "pause"   // SIGSTOP, then SIGCONT
	faultHold    faultKind = "hold"    // one direction between two nodes is blocked
	faultMute    faultKind = "mute"    // a node cannot send to the others
	faultDeafen  faultKind = "deafen"  // a node cannot receive from the others
	faultCut     faultKind = "cut"     // both
	faultDelay   faultKind = "delay"   // one direction is slow
	faultReset   faultKind = "reset"   // connections between two nodes are reset
)

var faultKinds = []faultKind{faultKill, faultRestart, faultPause, faultHold, faultMute, faultDeafen, faultCut, faultDelay, faultReset}

// faultGapMin and faultGapMax bound the time between faults, which is half a second on average. Two
// or three faults overlap.
const (
	faultGapMin = 100 * time.Millisecond
	faultGapMax = 1500 * time.Millisecond
)

// schedule draws the faults of a round. Each kind appears once, in random order, before any appears
// again.
func schedule(random *rand.Rand, length time.Duration) []fault {
	var faults []fault
	var kinds []int
	for at := time.Duration(0); ; {
		at += spread(random, faultGapMin, faultGapMax)
		if at >= length {
			return faults
		}
		if len(kinds) == 0 {
			kinds = random.Perm(len(faultKinds))
		}
		f := fault{
			kind: faultKinds[kinds[0]], at: at,
			leader: random.IntN(2) == 0, node: random.IntN(clusterSize), other: 1 + random.IntN(clusterSize-1),
			delay: spread(random, 2*time.Millisecond, 100*time.Millisecond),
		}
		kinds = kinds[1:]
		switch f.kind {
		case faultKill, faultRestart:
			f.lasts = spread(random, 10*time.Millisecond, 2*time.Second)
		case faultReset:
		default:
			f.lasts = spread(random, 100*time.Millisecond, 5*time.Second)
		}
		if f.kind == faultPause && !procs.CanPause {
			continue
		}
		faults = append(faults, f)
	}
}

// spread draws a duration from a logarithmic distribution.
func spread(random *rand.Rand, low, high time.Duration) time.Duration {
	return time.Duration(float64(low) * math.Pow(float64(high)/float64(low), random.Float64()))
}

// player applies faults to a cluster, one step after the other, in the goroutine of the test.
type player struct {
	c       *cluster
	figures *figures
	began   time.Time
	steps   []step
	// busy marks the nodes whose process has a fault.
	busy [clusterSize]bool
}

// step begins or ends a fault.
type step struct {
	at  time.Duration
	do  func()
	end bool
}

func newPlayer(c *cluster, f *figures) *player { return &player{c: c, figures: f} }

// play applies faults for a given time, and then ends those that are left.
func (p *player) play(faults []fault, length time.Duration) {
	p.began = time.Now()
	for _, f := range faults {
		p.add(step{at: f.at, do: func() { p.begin(f) }})
	}
	for len(p.steps) > 0 && p.steps[0].at < length {
		next := p.steps[0]
		p.steps = p.steps[1:]
		time.Sleep(next.at - time.Since(p.began))
		p.checkAlive()
		next.do()
	}
	time.Sleep(length - time.Since(p.began))
	p.heal()
}

// heal ends all faults.
func (p *player) heal() {
	steps := p.steps
	p.steps = nil
	for _, s := range steps {
		if s.end {
			s.do()
		}
	}
	p.checkAlive()
}

func (p *player) add(s step) {
	p.steps = append(p.steps, s)
	slices.SortStableFunc(p.steps, func(a, b step) int { return cmp.Compare(a.at, b.at) })
}

// checkAlive fails the test if a node has exited without a fault.
func (p *player) checkAlive() {
	p.c.t.Helper()
	for i, node := range p.c.nodes {
		if !p.busy[i] {
			p.c.must(node.alive())
		}
	}
}

// begin begins a fault and schedules its end.
func (p *player) begin(f fault) {
	node := f.node
	if f.leader {
		if leads := p.c.leads(); leads >= 0 {
			node = leads
		}
	}
	other := (node + f.other) % clusterSize
	end := p.process(f, node)
	if end == nil {
		end = p.wires(f, node, other)
	}
	if end == nil {
		return // the node already has a fault
	}
	p.figures.faults[f.kind]++
	p.add(step{at: time.Since(p.began) + f.lasts, do: end, end: true})
}

// process applies a fault to the process of a node. The returned function ends it.
func (p *player) process(f fault, i int) func() {
	node := p.c.nodes[i]
	if p.busy[i] {
		return nil
	}
	var undo func()
	switch f.kind {
	case faultKill:
		p.c.kill(i)
		undo = func() { p.c.start(i) }
	case faultRestart:
		p.c.must(node.terminate())
		undo = func() {
			p.c.must(node.awaitEnd())
			p.c.start(i)
		}
	case faultPause:
		p.c.must(node.pause())
		undo = func() { p.c.must(node.resume()) }
	default:
		return nil
	}
	p.busy[i] = true
	return func() {
		undo()
		p.busy[i] = false
	}
}

// wires applies a fault to the connections of a node. The returned function ends it.
func (p *player) wires(f fault, node, other int) (end func()) {
	one := direction{node, other}
	switch f.kind {
	case faultHold:
		return p.hold(one)
	case faultMute:
		return p.hold(around(node)...)
	case faultDeafen:
		return p.hold(reversed(around(node))...)
	case faultCut:
		return p.hold(append(around(node), reversed(around(node))...)...)
	case faultDelay:
		p.c.wires.delay(one, f.delay)
		return func() { p.c.wires.delay(one, 0) }
	case faultReset:
		p.c.wires.reset(one)
		return func() {}
	}
	return nil
}

// hold blocks directions until the returned function is called.
func (p *player) hold(directions ...direction) (end func()) {
	for _, d := range directions {
		p.c.wires.hold(d)
	}
	return func() {
		for _, d := range directions {
			p.c.wires.release(d)
		}
	}
}

// around returns the directions from a node to all others.
func around(node int) (directions []direction) {
	for i := 1; i < clusterSize; i++ {
		directions = append(directions, direction{node, (node + i) % clusterSize})
	}
	return directions
}

func reversed(directions []direction) (all []direction) {
	for _, d := range directions {
		all = append(all, d.reverse())
	}
	return all
}

func TestSchedule(t *testing.T) {
	draw := func(seed uint64) []fault { return schedule(rand.New(rand.NewPCG(seed, 0)), 10*time.Minute) }
	if !slices.Equal(draw(1), draw(1)) {
		t.Error("one seed has two schedules")
	}
	if slices.Equal(draw(1), draw(2)) {
		t.Error("two seeds have one schedule")
	}
	seen := make(map[faultKind]int)
	for _, f := range draw(1) {
		seen[f.kind]++
	}
	for _, kind := range faultKinds {
		if seen[kind] == 0 && (kind != faultPause || procs.CanPause) {
			t.Errorf("no %s in 10 minutes", kind)
		}
	}
}
