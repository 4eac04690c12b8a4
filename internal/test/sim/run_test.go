package sim_test

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/anishathalye/porcupine"
)

// result is the result of one seed.
type result struct {
	sim     *simulation
	drawing *porcupine.LinearizationInfo
}

// answeredMean is how many operations runs must have answered on average; fewer would not prove
// much. A single run may answer hardly any, if the first faults keep its cluster from forming until
// they end. Every cluster must serve after that.
const answeredMean = 100

// run runs one seed.
func run(t *testing.T, seed uint64) result { return runPlan(t, newPlan(seed)) }

// runPlan runs one plan. A bubble that does not end is a failure too.
func runPlan(t *testing.T, p plan) result { return runPlanWith(t, p, func(*simulation) {}) }

// runPlanWith is runPlan with a function that gets the simulation before it starts.
func runPlanWith(t *testing.T, p plan, started func(*simulation)) (r result) {
	began := time.Now()
	defer func() {
		if failure := recover(); failure != nil && (p.Product == nil || !r.sim.stopped.Load()) {
			r.sim.addFinding(finding{"leaks", fmt.Sprint(failure), 0})
		}
		r.sim.stats.real = time.Since(began)
	}()
	synctest.Test(t, func(t *testing.T) {
		r.sim = newSimulation(p)
		started(r.sim)
		simulate(r.sim)
	})
	r.drawing = checkRecord(r.sim)
	return r
}

// simulate runs the simulation from start to end.
func simulate(w *simulation) {
	quit, end := context.WithCancel(context.Background())
	installFeatures(w)
	w.onLog = func(r slog.Record) { checkSuccessor(w, r) }
	core := newCoreWorkloads(quit, w)
	w.faults.Add(1)
	for _, p := range w.machines {
		p.exclusive(p.start)
	}
	watching, blind := context.WithCancel(context.Background())
	var watch, direct = make(chan struct{}), make(chan struct{})
	go func() { defer close(watch); sampleNodes(watching, w) }()
	prepareProduct(w)
	brief, lasting := startWorkloads(w.faultsDone, w, false, 1), startWorkloads(w.ctx, w, true, 1)
	go func() { defer close(direct); injectFaults(w) }()
	for _, u := range w.plan.Upgrades {
		if u.At < 0 {
			continue
		}
		w.faults.Go(func() {
			sleep(w.faultsDone, u.At)
			w.machines[u.Node].upgrade()
		})
	}
	if w.plan.IdlePeriods == nil {
		core.start()
	} else {
		runIdlePeriods(w)
	}
	<-direct
	w.faults.Done()
	checkRecovery(w)
	checkUpgrade(w)
	w.recovered.Store(true)
	end()
	brief.finish()
	core.finish()
	checkReads(w)
	w.faults.Wait()
	w.sleep(commandTimeMax) // until running commands have ended
	awaitRepair(w)
	checkConvergence(w)
	clientsOf(w).readAll()
	readMarks(w)
	core.check()
	verifyProduct(w)
	restoreBackups(w)
	lasting.finish()
	w.closePrograms()
	blind()
	<-watch
	loseMajority(w)
	w.closeAll()
	w.length.Store(int64(w.now()))
	w.stats.virtual = w.now()
	w.cancel()
	if w.stats.faults[hanging] > 0 {
		time.Sleep(w.plan.hangs()) // until hanging commands return
	}
	time.Sleep(commandTimeMax)
}

// rerunCommand returns the command that runs a seed again.
func rerunCommand(seed uint64) string {
	return fmt.Sprintf("go test ./internal/test/sim -run '^TestSeeds$' -seed=%d -seeds=1 -count=1", seed)
}

// report describes a failure and writes files that help to understand it.
func (r result) report(dir string) string {
	w := r.sim
	var b strings.Builder
	for _, v := range w.findings() {
		fmt.Fprintln(&b, v)
	}
	fmt.Fprintf(&b, "seed %d; run it again: %s\n", w.plan.Seed, rerunCommand(w.plan.Seed))
	dir = filepath.Join(dir, fmt.Sprintf("seed-%d", w.plan.Seed))
	if err := r.writeArtifacts(dir, b.String()); err != nil {
		fmt.Fprintf(&b, "write files to %s: %v\n", dir, err)
	} else {
		fmt.Fprintf(&b, "plan, history, events, goroutines and drawing are in %s\n", dir)
	}
	return b.String()
}

// writeArtifacts writes plan.json, history.jsonl, events.txt, goroutines.txt and, if porcupine
// found something, history.html.
func (r result) writeArtifacts(dir, verdicts string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	plan, err := json.MarshalIndent(r.sim.plan, "", "  ")
	if err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(dir, "plan.json"), plan, 0o644); err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(dir, "events.txt"), []byte(r.sim.eventLog()+verdicts), 0o644); err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(dir, "goroutines.txt"), r.sim.stacks, 0o644); err != nil {
		return err
	}
	file, err := os.Create(filepath.Join(dir, "history.jsonl"))
	if err != nil {
		return err
	}
	defer file.Close()
	if err := stateOf[history](r.sim).write(file); err != nil || r.drawing == nil {
		return err
	}
	return porcupine.VisualizePath(model, *r.drawing, filepath.Join(dir, "history.html"))
}
