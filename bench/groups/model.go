package main

import (
	"container/heap"
	"fmt"
	"math/rand/v2"

	"github.com/quorate/quorate/bench/internal/report"
)

// model is the machine on which all groups have their leaders. Times are in microseconds. It has no contention for
// locks, memory or the disk, and followers are never behind, so it overrates many cores and many groups.
type model struct {
	cores, groups int
	// callers is how many calls are under way. Each caller makes the next one at once.
	callers int
	// serve is the work for a call that any core can do: sockets, parsing and the reply.
	serve float64
	// A group does the rest for one entry after the other: it executes the calls, waits for a majority, and merges.
	execute, replicate, merge float64 // for each call
	entryWork, entryWait      float64 // for each entry
	entryCallsMax             int
}

// measured has the costs of SET on the leader, from profiles on two cores of an AMD EPYC.
var measured = model{callers: 16_384, execute: 1.0, replicate: 0.2, merge: 0.3, entryWork: 400, entryWait: 400, entryCallsMax: 3000}

// simulation returns the table of all simulated cases.
func simulation() [][]string {
	table := [][]string{{"load", "cores", "one group, calls a second", "cores in use", "two : one", "four : one"}}
	for _, load := range []struct {
		name           string
		serve, compute float64
	}{{"SET, one on each connection", 20, 0}, {"SET in pipelines or in process", 1.7, 0}, {"a command of 50 µs", 20, 50}} {
		for _, cores := range []int{4, 16, 64} {
			m := measured
			m.cores, m.groups, m.serve, m.execute = cores, 1, load.serve, m.execute+load.compute
			alone, busy := m.run()
			row := []string{load.name, fmt.Sprint(cores), report.Count(alone), fmt.Sprintf("%.1f", busy)}
			for _, m.groups = range groupCounts[1:] {
				rate, _ := m.run()
				row = append(row, fmt.Sprintf("%.2f", rate/alone))
			}
			table = append(table, row)
		}
	}
	return table
}

// entriesSimulated is how many full entries a run measures, after as many for the warm-up.
const entriesSimulated = 100

// run returns the calls a second, and how many cores they keep busy.
func (m model) run() (rate, busy float64) {
	s := &machine{idle: m.cores}
	random := rand.New(rand.NewPCG(1, 1))
	waiting, running := make([]int, m.groups), make([]bool, m.groups)
	answered := 0
	var serve func()
	var propose func(group int)
	serve = func() {
		s.work(m.serve, false, func() {
			group := random.IntN(m.groups)
			if waiting[group]++; !running[group] {
				propose(group)
			}
		})
	}
	propose = func(group int) {
		n := min(waiting[group], m.entryCallsMax)
		if waiting[group], running[group] = waiting[group]-n, n > 0; n == 0 {
			return
		}
		calls := float64(n)
		s.work(m.entryWork+calls*m.execute, true, func() {
			s.after(m.entryWait+calls*m.replicate, func() {
				s.work(calls*m.merge, true, func() {
					answered += n
					propose(group)
					for range n {
						serve()
					}
				})
			})
		})
	}
	for range m.callers {
		serve()
	}
	until := func(calls int) (done int, now, worked float64) {
		for answered < calls {
			s.step()
		}
		return answered, s.now, s.worked
	}
	calls0, time0, worked0 := until(entriesSimulated * m.entryCallsMax)
	calls1, time1, worked1 := until(2 * entriesSimulated * m.entryCallsMax)
	return float64(calls1-calls0) / (time1 - time0) * 1e6, (worked1 - worked0) / (time1 - time0)
}

// machine runs work on cores, in virtual time.
type machine struct {
	now, worked float64
	idle        int
	// urgent and other wait for a core, and events for their time.
	urgent, other []func()
	events        events
}

// work calls done after a core has worked for some time. The work of a group is urgent: without it no call ends.
func (s *machine) work(time float64, urgent bool, done func()) {
	start := func() {
		s.after(time, func() {
			s.worked += time
			s.idle++
			done()
		})
	}
	if urgent {
		s.urgent = append(s.urgent, start)
	} else {
		s.other = append(s.other, start)
	}
}

func (s *machine) after(time float64, f func()) { heap.Push(&s.events, event{s.now + time, f}) }

// step gives work to idle cores, and runs the next event.
func (s *machine) step() {
	for _, queue := range []*[]func(){&s.urgent, &s.other} {
		for ; s.idle > 0 && len(*queue) > 0; *queue = (*queue)[1:] {
			s.idle--
			(*queue)[0]()
		}
	}
	next := heap.Pop(&s.events).(event)
	s.now = next.at
	next.run()
}

type event struct {
	at  float64
	run func()
}

// events implements heap.Interface.
type events []event

func (e events) Len() int           { return len(e) }
func (e events) Less(i, j int) bool { return e[i].at < e[j].at }
func (e events) Swap(i, j int)      { e[i], e[j] = e[j], e[i] }
func (e *events) Push(x any)        { *e = append(*e, x.(event)) }

func (e *events) Pop() any {
	last := (*e)[len(*e)-1]
	*e = (*e)[:len(*e)-1]
	return last
}
