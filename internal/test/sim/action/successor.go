package action

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/sim/feature"
	"github.com/quorate/quorate/internal/test/sim/plan"
	"github.com/quorate/quorate/internal/test/sim/world"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/values"
)

// A restore or a recovery gives the cluster a successor. These checks apply to both. The machines restart each node that
// stops, as a service manager does, and fail the check stop if an observer stops for anything but a restart.

// newClusters has the first node that was seen in each cluster other than the replaced one.
type newClusters struct{ First map[string]int }

var oneClusterCheck = feature.NewCheck(feature.Check[newClusters]{
	Name: "one-cluster", Promise: 12, Rule: "a cluster has one successor",
	Holds: func(e newClusters) bool { return len(e.First) <= 1 },
	Sound: newClusters{map[string]int{"b": 0}}, Broken: newClusters{map[string]int{"b": 0, "c": 1}},
})

// watchSuccessors checks that the nodes enter only one cluster besides an old one, until stop is called.
func watchSuccessors(w *world.World, old string) (stop func()) {
	ctx, cancel := context.WithCancel(w.Ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for seen := (newClusters{make(map[string]int)}); ctx.Err() == nil; world.Sleep(ctx, 50*time.Millisecond) {
			for _, p := range w.Machines {
				if l := p.Running(); l != nil {
					id := l.Node.Cluster()
					if _, known := seen.First[id]; !known && id != "" && id != old {
						seen.First[id] = p.Index
						oneClusterCheck.On(w, seen)
					}
				}
			}
		}
	}()
	return func() {
		cancel()
		<-done
	}
}

// straggler is a node that does not serve in the successor.
type straggler struct {
	Node       int
	For, Limit time.Duration
	Err        error
}

var joinsCheck = feature.NewCheck(feature.Check[straggler]{
	Name: "successor-joined", Promise: 12, Rule: "each node joins the successor of its cluster without an operator",
	Holds: func(e straggler) bool { return e.For <= e.Limit }, Sound: straggler{For: 1, Limit: 2}, Broken: straggler{For: 3, Limit: 2},
})

// markKey counts the writes that an operator has made to tell the logs of the nodes apart.
const markKey = "operator/mark"

// mark is the value of markKey in the successor, and the newest one that it must have.
type mark struct {
	Node       int
	Got, Least int64
}

var successorDataCheck = feature.NewCheck(feature.Check[mark]{
	Name: "successor-data", Promise: 12, Rule: "the successor has the data",
	Holds: func(e mark) bool { return e.Got >= e.Least }, Sound: mark{Got: 2, Least: 2}, Broken: mark{Got: 1, Least: 2},
})

// writeMark sets markKey.
func writeMark(w *world.World, on quorate.Executor, value int64) error {
	_, err := quorate.Do(w.Ctx, on, kv.Put{Key: markKey, Value: values.Int(value)})
	return err
}

// readMark reads markKey through the node of a machine, unless that is in a given cluster. It returns 0 if there is no mark.
func readMark(p *world.Machine, notIn string) (int64, error) {
	l := p.Running()
	if l == nil {
		return 0, fmt.Errorf("n%d is down", p.Index)
	}
	if id := l.Node.Cluster(); id == "" || id == notIn {
		return 0, fmt.Errorf("n%d is in the cluster %q: %v", p.Index, id, l.Node.Health())
	}
	got, err := quorate.Ask(p.World.Ctx, l.Node, kv.MGet{Keys: []kv.Key{markKey}})
	if err != nil {
		return 0, err
	}
	return got[0].Int(), nil
}

// awaitSuccessor waits until some machines serve in another cluster than an old one, and checks the mark there.
func awaitSuccessor(w *world.World, machines []*world.Machine, old string, least int64) {
	began, limit := w.Now(), 3*plan.RecoverMax+w.Slack()
	for _, p := range machines {
		for w.Ctx.Err() == nil {
			got, err := readMark(p, old)
			if err == nil {
				successorDataCheck.On(w, mark{p.Index, got, least})
				break
			}
			joinsCheck.On(w, straggler{p.Index, w.Now() - began, limit, err})
			w.Sleep(100 * time.Millisecond)
		}
	}
}

// startAll starts the nodes of some machines.
func startAll(machines []*world.Machine) {
	for _, p := range machines {
		p.Exclusive(p.Start)
	}
}

// stopAll stops the nodes of some machines in order.
func stopAll(machines []*world.Machine) {
	for _, p := range machines {
		p.Exclusive(func() { p.CloseNode(5 * time.Second) })
	}
}

// without returns the machines that are not among some others.
func without(machines, others []*world.Machine) []*world.Machine {
	return slices.DeleteFunc(slices.Clone(machines), func(p *world.Machine) bool { return slices.Contains(others, p) })
}

// numbers returns the indexes of some machines.
func numbers(machines []*world.Machine) (indexes []int) {
	for _, p := range machines {
		indexes = append(indexes, p.Index)
	}
	return indexes
}

// resume starts the nodes that are stopped, and returns the id of their cluster once all serve.
func resume(w *world.World) (cluster string) {
	startAll(w.Survivors())
	for _, p := range w.Survivors() {
		w.Insist("read through each node", func() (err error) {
			if _, err = readMark(p, ""); err == nil {
				cluster = p.Running().Node.Cluster()
			}
			return err
		})
	}
	return cluster
}
