package fault

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/test/sim/feature"
	"github.com/quorate/quorate/internal/test/sim/service"
	"github.com/quorate/quorate/internal/test/sim/world"
	"github.com/quorate/quorate/node"
)

// fatalCommand ends the process that executes it, as os.Exit does. It is called after the other faults have ended: nobody
// can tell its crashes from theirs, and the calls of the workloads would be blamed with it.
type fatalCommand struct{ Run int64 }

var (
	// fatalRuns numbers the calls of fatalCommand in all worlds of this process, and exits has the function of each.
	fatalRuns atomic.Int64
	exits     sync.Map
)

func (c fatalCommand) Apply(tx *quorate.Tx) (bool, error) {
	if exit, ok := exits.Load(c.Run); ok {
		exit.(func(term uint64))(bridge.Handle(&tx.View).At().Term)
	}
	return false, errors.New("the process has ended")
}

// fatalResult is what one call of fatalCommand has done.
type fatalResult struct {
	Through string
	Crashed []int
	Err     error
}

var fatalCheck = feature.NewCheck(feature.Check[fatalResult]{
	Name: "fatal-call", Promise: 6, Rule: "the retries of a call that ends its process crash at most two nodes, and do not claim that it was not applied",
	Holds: func(e fatalResult) bool {
		return len(e.Crashed) == 0 || len(e.Crashed) <= 2 && quorate.OutcomeUnknown(e.Err)
	},
	Broken: fatalResult{Crashed: []int{0, 1, 2}},
})

var _ = feature.Register(feature.Feature{
	Name: "fatal-calls", Class: feature.ClassFault, NodesMin: 3,
	PartsIfDrawn: []quorate.Part{quorate.Write[fatalCommand]("SIM.FATAL", "")},
	Verify: func(a *feature.Actor) {
		callFatally(a, "the Go client", a.Program().Client)
		if follower := a.NewerNode(a.Leader() + 1); follower != nil && follower.Machine.Index != a.Leader() {
			callFatally(a, world.Host(follower.Machine.Index), follower.Node)
		}
	},
})

// fatalCallTime is the deadline of a fatal call, which is enough for several elections.
const fatalCallTime = 25 * time.Second

// callFatally calls fatalCommand, and then starts the crashed nodes again.
func callFatally(a *feature.Actor, through string, on quorate.Executor) {
	var mu sync.Mutex // guards result
	result, run := fatalResult{Through: through}, fatalRuns.Add(1)
	exits.Store(run, func(term uint64) {
		if leader := leaderOfTerm(a.World, term); leader >= 0 {
			mu.Lock()
			result.Crashed = append(result.Crashed, leader)
			mu.Unlock()
			a.Activate()
			exitProcess(a.World, a.Machines[leader])
		}
	})
	a.LogEvent("a call that ends its process is sent through %s", through)
	a.Disturb(fatalCallTime)
	ctx, cancel := context.WithTimeout(a.Ctx, fatalCallTime)
	defer cancel()
	_, err := quorate.Do(ctx, on, fatalCommand{run})
	exits.Delete(run)
	a.LogEvent("the call that ends its process returns %v", err)

	mu.Lock()
	result.Err = err
	ended := result
	mu.Unlock()
	fatalCheck.On(a.World, ended)
	for _, i := range ended.Crashed {
		a.Machines[i].Exclusive(a.Machines[i].Start)
	}
	for _, p := range a.Machines {
		if l := p.Running(); l != nil {
			a.Insist(fmt.Sprintf("write through n%d after a fatal call", p.Index), func() error {
				_, err := quorate.Do(a.Ctx, l.Node, service.WriteProbe{})
				return err
			})
		}
	}
	a.Disturb(0)
}

// leaderOfTerm returns the machine that executes the code of a term, or -1 if its node has ended or no longer leads. A single voter
// leads, and runs code, before its machine has noted that it runs. So the function waits for a start that is in progress.
func leaderOfTerm(w *world.World, term uint64) int {
	for began := w.Now(); w.Ctx.Err() == nil && w.Now()-began < time.Second; w.Sleep(time.Millisecond) {
		for _, p := range w.Machines {
			if l := p.Running(); l != nil {
				if s := l.Status(); s.Role == node.Leader && s.Term == term {
					return p.Index
				}
			}
		}
	}
	return -1
}

// exitProcess ends the process of a node. Its machine closes all its connections.
func exitProcess(w *world.World, p *world.Machine) {
	p.Exclusive(func() { p.Crash(p.Running(), 100) })
	for _, q := range w.Machines {
		w.Net.Break(world.Host(p.Index), world.Host(q.Index))
	}
	for _, name := range w.ProgramNames() {
		w.Net.Break(world.Host(p.Index), name)
	}
}
