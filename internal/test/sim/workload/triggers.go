package workload

import (
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/sim/draw"
	"github.com/quorate/quorate/internal/test/sim/feature"
	"github.com/quorate/quorate/internal/test/sim/plan"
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

var _ = feature.Register(feature.Feature{
	Name: "triggers", Class: feature.ClassWorkload,
	Parts: []quorate.Part{dueJobs, jobRuns, quorate.Write[scheduleJob]("SIM.SCHEDULE", ""), quorate.Trigger("jobs", runDueJob)},
	Run: func(a *feature.Actor) {
		scheduled := make(map[string]int64)
		for a.Think(500 * time.Millisecond) {
			job := scheduleJob{string(a.NewID()), draw.Pick(a.Random, 0, 300*time.Millisecond, 5*time.Second)}
			if a.Plan.Has("clocks") {
				job.After = -2 * plan.OffsetMax // the time of day follows the wall clocks, so a future time may move away
			}
			scheduled[job.Name] = 0
			if _, err := feature.Settle(a, job); err == nil {
				a.Activate()
				scheduled[job.Name] = 1
			}
		}
		a.AwaitRecovery()
		var runs map[string]int64
		feature.AwaitBackground(a.World, func() (waiting []string) {
			a.MustView("read the jobs", func(view *quorate.View) error {
				waiting, runs = slices.Collect(dueJobs.Keys(view)), maps.Collect(jobRuns.Range(view))
				return nil
			})
			return waiting
		})
		for name, count := range scheduled {
			tallyCheck.On(a.World, tally{Value: runs[name], Acknowledged: count})
		}
	},
})
