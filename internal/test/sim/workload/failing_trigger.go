package workload

import (
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/sim/draw"
	"github.com/quorate/quorate/internal/test/sim/feature"
	"github.com/quorate/quorate/node"
)

// triggerFaults has a row while the trigger "fragile" must fail.
var triggerFaults = quorate.NewTable[string, bool]("tasks.faults")

type breakTrigger struct{ Broken bool }

func (c breakTrigger) Apply(tx *quorate.Tx) (bool, error) {
	if c.Broken {
		triggerFaults.Put(tx, "", true)
	} else {
		triggerFaults.Delete(tx, "")
	}
	return true, nil
}

func runFragile(tx *quorate.Tx) error {
	if broken, _ := triggerFaults.Get(tx, ""); broken {
		strayRows.Put(tx, "fragile", "fails in a trigger")
		return errRefused
	}
	return nil
}

const twoRetries = 2500 * time.Millisecond

// triggerReport is what a node says about the trigger, after it has been broken or repaired for two retries.
type triggerReport struct{ Broken, Reported bool }

var reportCheck = feature.NewCheck(feature.Check[triggerReport]{
	Name: "reported", Promise: 6, Rule: "each node that reaches the leader reports a trigger while it fails, and only then",
	Holds: func(e triggerReport) bool { return e.Broken == e.Reported }, Broken: triggerReport{Broken: true},
})

// The other workloads show whether the trigger holds up sessions, indexes or other triggers.
var _ = feature.Register(feature.Feature{
	Name: "failing-trigger", Class: feature.ClassWorkload,
	Parts: []quorate.Part{triggerFaults, quorate.Write[breakTrigger]("SIM.BREAK", ""), quorate.Trigger("fragile", runFragile)},
	Run: func(a *feature.Actor) {
		for broken := true; a.Think(time.Second); broken = !broken {
			if _, err := feature.Settle(a, breakTrigger{broken}); err == nil {
				a.Activate()
				checkTriggerReport(a, broken)
			}
		}
		a.AwaitRecovery()
		a.MustUpdate("repair the trigger", func(tx *quorate.Tx) error {
			_, err := breakTrigger{}.Apply(tx)
			return err
		})
		a.Sleep(twoRetries) // each retry is a log entry, and the final checks need an idle cluster
	},
})

func checkTriggerReport(a *feature.Actor, broken bool) {
	if !a.Wait(twoRetries) {
		return
	}
	l := draw.Pick(a.Random, a.Machines...).Running()
	if l == nil {
		return
	}
	s := l.Node.Status(a.Ctx)
	o := a.Observed()
	reached := slices.ContainsFunc(s.Members, func(m node.Member) bool { return m.Role == node.Leader && m.Term == o.Term && m.NotReady == "" })
	if reached && o.Calm() >= twoRetries && a.Quit.Err() == nil {
		reported := slices.ContainsFunc(s.Attention, func(c node.Concern) bool { return c.Kind == "job_failing" && strings.Contains(c.Cause, "fragile") })
		reportCheck.On(a.World, triggerReport{broken, reported})
	}
}
