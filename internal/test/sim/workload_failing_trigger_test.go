package sim_test

import (
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/node"
)

// triggerFaults has a row while the trigger "fragile" must fail.
var triggerFaults = quorate.NewTable[string, bool]("jobs.faults")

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

var reportCheck = newCheck(check[triggerReport]{
	name: "reported", promise: 6, rule: "each node that reaches the leader reports a trigger while it fails, and only then",
	holds: func(e triggerReport) bool { return e.Broken == e.Reported }, broken: triggerReport{Broken: true},
})

// The other workloads show whether the trigger holds up sessions, indexes or other triggers.
var _ = register(feature{
	name: "failing-trigger", class: classWorkload,
	parts: []quorate.Part{triggerFaults, quorate.Write[breakTrigger]("SIM.BREAK", ""), quorate.Trigger("fragile", runFragile)},
	run: func(a *actor) {
		for broken := true; a.think(time.Second); broken = !broken {
			if _, err := settle(a, breakTrigger{broken}); err == nil {
				a.activate()
				checkTriggerReport(a, broken)
			}
		}
		a.awaitRecovery()
		a.mustUpdate("repair the trigger", func(tx *quorate.Tx) error {
			_, err := breakTrigger{}.Apply(tx)
			return err
		})
		a.sleep(twoRetries) // each retry is a log entry, and the final checks need an idle cluster
	},
})

func checkTriggerReport(a *actor, broken bool) {
	if !a.wait(twoRetries) {
		return
	}
	l := pick(a.random, a.machines...).running()
	if l == nil {
		return
	}
	s := l.node.Status(a.ctx)
	o := a.observed()
	reached := slices.ContainsFunc(s.Members, func(m node.Member) bool { return m.Role == node.Leader && m.Term == o.term && m.NotReady == "" })
	if reached && o.calm() >= twoRetries && a.quit.Err() == nil {
		reported := slices.ContainsFunc(s.Attention, func(c node.Concern) bool { return c.Kind == "job_failing" && strings.Contains(c.Cause, "fragile") })
		reportCheck.on(a.simulation, triggerReport{broken, reported})
	}
}
