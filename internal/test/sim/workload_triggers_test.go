package sim_test

import (
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate"
)

var (
	// dueJobs holds the time at which each waiting job is due, and jobRuns how often the trigger has run each job.
	dueJobs = quorate.NewTable[string, time.Time]("jobs.due")
	jobRuns = quorate.NewCounters[string]("jobs.runs")
)

type scheduleJob struct {
	Name  string
	After time.Duration
}

func (c scheduleJob) Apply(tx *quorate.Tx) (bool, error) {
	dueJobs.Put(tx, c.Name, tx.Now().Add(c.After))
	return true, nil
}

// runDueJob runs one job that is due, or waits for the next.
func runDueJob(tx *quorate.Tx) error {
	var times []time.Time
	for name, due := range dueJobs.Range(tx) {
		if !due.After(tx.Now()) {
			dueJobs.Delete(tx, name)
			jobRuns.Add(tx, name, 1)
			return nil
		}
		times = append(times, due)
	}
	if len(times) == 0 {
		return nil
	}
	return quorate.BlockedUntil(slices.MinFunc(times, time.Time.Compare), nil)
}

var _ = register(feature{
	name: "triggers", class: classWorkload,
	parts: []quorate.Part{dueJobs, jobRuns, quorate.Write[scheduleJob]("SIM.SCHEDULE", ""), quorate.Trigger("jobs", runDueJob)},
	run: func(a *actor) {
		scheduled := make(map[string]int64)
		for a.think(500 * time.Millisecond) {
			job := scheduleJob{string(a.newID()), pick(a.random, 0, 300*time.Millisecond, 5*time.Second)}
			if a.plan.has("clocks") {
				job.After = -2 * offsetMax // the time of day follows the wall clocks, so a future time may move away
			}
			scheduled[job.Name] = 0
			if _, err := settle(a, job); err == nil {
				a.activate()
				scheduled[job.Name] = 1
			}
		}
		a.awaitRecovery()
		var runs map[string]int64
		awaitBackground(a.simulation, func() (waiting []string) {
			a.mustView("read the jobs", func(view *quorate.View) error {
				waiting, runs = slices.Collect(dueJobs.Keys(view)), maps.Collect(jobRuns.Range(view))
				return nil
			})
			return waiting
		})
		for name, count := range scheduled {
			tallyCheck.on(a.simulation, tally{Value: runs[name], Acknowledged: count})
		}
	},
})
