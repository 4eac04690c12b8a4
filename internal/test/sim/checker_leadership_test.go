package sim_test

import (
	"math"
	"slices"
	"time"

	"github.com/quorate/quorate/node"
)

// electionSeries is the elections since a fault last began or ended. A machine that comes and goes is one fault.
type electionSeries struct {
	Leaders []int
	During  time.Duration
	// Flapping counts the machines that come and go, and Returns their elections while they had a priority.
	Flapping, Returns int
	// Waiting counts the elections during which a migration waited for a rollout.
	Waiting                  int
	Slowest, ElectionTimeout time.Duration
}

var electionsCheck = newCheck(check[electionSeries]{
	name: "election-count", promise: 7, rule: "a change of leader that did not help makes the next one wait longer",
	// A few elections follow the fault. After that, leadership may go and return once each time that the wait doubles.
	holds: func(e electionSeries) bool {
		firstWait := 30 * e.ElectionTimeout
		if e.Waiting >= len(e.Leaders)-1 { // calls need both releases, so docs/reference/health.md gives a wait below their deadline
			firstWait = max(2*e.ElectionTimeout, time.Second)
		}
		return float64(len(e.Leaders)) <= 4+2*math.Log2(1+e.During.Seconds()/firstWait.Seconds())
	},
	sound:  electionSeries{Leaders: make([]int, 10), During: 10 * time.Minute, ElectionTimeout: time.Second},
	broken: electionSeries{Leaders: make([]int, 10), During: time.Minute, ElectionTimeout: time.Second},
})

var _ = register(feature{name: "election-count", class: classChecker, observe: func(w *simulation) func(*observation) {
	var series electionSeries
	var faults condition
	var began time.Duration
	var term uint64
	return func(o *observation) {
		flapping := flappingMachines(w)
		stable := without(o.condition, flapping)
		if stable != faults || o.disturbed > began || stable.mustServe() == 0 {
			series, faults, began = electionSeries{}, stable, o.now
		}
		if o.term == term {
			return
		}
		term, series.During = o.term, o.now-began
		series.ElectionTimeout = w.plan.ElectionTimeout
		series.add(o, flapping)
		if !electionsCheck.on(w, series) {
			series, began = electionSeries{}, o.now
		}
	}
}})

// without returns the condition in which some machines are cut off, and slow machines count as healthy.
func without(c condition, machines machineSet) condition {
	for i := range c.reaches {
		c.reaches[i] &^= machines
		if machines.has(i) {
			c.reaches[i] = 1 << i
		}
	}
	c.healthy = c.able
	return c
}

func (e *electionSeries) add(o *observation, flapping machineSet) {
	leader := o.leader.machine.index
	e.Leaders, e.Flapping, e.Slowest = append(e.Leaders, leader), flapping.len(), o.slowest
	if flapping.has(leader) && o.statuses[o.leader].LeaderPriority > 0 {
		e.Returns++
	}
	for _, s := range o.statuses {
		if slices.ContainsFunc(s.Migrations, func(m node.MigrationStatus) bool { return m.Phase == "waiting" }) {
			e.Waiting++
			return
		}
	}
}

// priorityReturns is the times at which one process was given leadership because of its priority.
type priorityReturns struct {
	Node            int
	At              []time.Duration
	ElectionTimeout time.Duration
}

var returnsCheck = newCheck(check[priorityReturns]{
	name: "priority-returns", promise: 8, rule: "a preferred node that keeps losing leadership waits longer each time",
	holds: func(e priorityReturns) bool { // docs/reference/health.md gives 30 election timeouts for the first wait, and 60 for the second
		last := len(e.At) - 1
		return last < 2 || e.At[last]-e.At[last-2] >= 80*e.ElectionTimeout
	},
	sound:  priorityReturns{ElectionTimeout: time.Second, At: []time.Duration{0, time.Minute, 3 * time.Minute}},
	broken: priorityReturns{ElectionTimeout: time.Second, At: []time.Duration{0, time.Minute / 2, time.Minute}},
})

var _ = register(feature{name: "priority-returns", class: classChecker, observe: func(w *simulation) func(*observation) {
	returns, before := make(map[*process][]time.Duration), 0
	return func(o *observation) {
		if o.leader == nil {
			return
		}
		i, priority := o.leader.machine.index, o.statuses[o.leader].LeaderPriority
		if priority > before && w.countEvents(w.plan.ElectionTimeout, "higher priority") > 0 {
			returns[o.leader] = append(returns[o.leader], o.now)
			returnsCheck.on(w, priorityReturns{i, returns[o.leader], w.plan.ElectionTimeout})
		}
		before = priority
	}
}})

// dueHandover is a leader that stays although another node should lead.
type dueHandover struct {
	Leader, Better int
	// Full means that the leader's disk is full. Otherwise the other node has a higher priority.
	Full bool
	For  time.Duration
	// CommitRate is the entries a second during that time.
	CommitRate float64
}

// handoverMax is twice the time that docs/reference/health.md gives for a handover by priority.
const handoverMax = 20 * time.Second

var handoverCheck = newCheck(check[dueHandover]{
	name: "handover", promise: 8, rule: "a leader hands over if its disk is full, or if a healthy voter has a higher priority",
	holds: func(e dueHandover) bool { return e.For <= handoverMax }, broken: dueHandover{For: time.Minute},
})

var _ = register(feature{name: "handover", class: classChecker, observe: func(w *simulation) func(*observation) {
	var since time.Duration
	var index uint64
	hasLed := make(map[*machine]bool)
	return func(o *observation) {
		if o.leader != nil {
			hasLed[o.leader.machine] = true
		}
		better, committed := betterLeader(o, hasLed), o.statuses[o.leader].CommitIndex
		if better == nil || o.calm() == 0 || o.changed == o.now || w.restored.Load() { // the voters of a restored cluster are not known
			since, index = o.now, committed
			return
		}
		leader, waited := o.leader.machine.index, o.now-since
		if waited > handoverMax && w.countEvents(o.now, host(better.machine.index)+": this node became the leader") > 0 {
			hasLed[better.machine] = true // between two samples
			since, index = o.now, committed
		} else if !handoverCheck.on(w, dueHandover{leader, better.machine.index, o.full.has(leader), waited, float64(committed-index) / waited.Seconds()}) {
			since, index = o.now, committed
		}
	}
}})

// betterLeader returns a ready node to which the leader must hand over, or nil. A node that has led may be backing off,
// also after a restart.
func betterLeader(o *observation, hasLed map[*machine]bool) *process {
	if o.leader == nil {
		return nil
	}
	for l, s := range o.statuses {
		isBetter := o.full.has(o.leader.machine.index) || s.LeaderPriority > o.statuses[o.leader].LeaderPriority
		if isBetter && !hasLed[l.machine] && s.NotReady == "" && l.service == o.leader.service && o.mustServe().has(l.machine.index) {
			return l
		}
	}
	return nil
}
