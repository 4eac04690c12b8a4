package workload

import (
	"context"
	"fmt"
	"maps"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/test/sim/draw"
	"github.com/quorate/quorate/internal/test/sim/feature"
	"github.com/quorate/quorate/internal/test/sim/plan"
	"github.com/quorate/quorate/internal/test/sim/service"
)

// setAlarm inserts an alarm.
type setAlarm struct {
	Name  string
	After time.Duration
	Times int64
	Fault service.AlarmFault
}

// alarmResult says whether an alarm was stored, and whether the release has the check. A refusal is no error of the command, because
// feature.Settle would repeat that forever after an unknown outcome.
type alarmResult struct{ Stored, Checked bool }

func (c setAlarm) Apply(tx *quorate.Tx) (alarmResult, error) {
	release := service.ReleaseOf(&tx.View)
	err := tx.Savepoint(func() error {
		service.AlarmRings.Insert(tx, c.Name, service.Rings{Wanted: c.Times})
		release.Alarms.Put(tx, c.Name, service.Alarm{At: tx.Now().Add(c.After), Times: c.Times, Fault: c.Fault})
		return nil
	})
	return alarmResult{err == nil, release.HasRules()}, nil
}

// alarmAccount is an alarm in one state: whether it must be known, its rings so far, and those that its row still has.
type alarmAccount struct {
	Name        string
	Must, Known bool
	service.Rings
	Left int64
}

var scheduleCheck = feature.NewCheck(feature.Check[alarmAccount]{
	Name: "schedules", Promise: 3, Rule: "a due row runs exactly once, in order of time and never early, whichever releases have led",
	Holds: func(e alarmAccount) bool {
		return (e.Known || !e.Must) && e.Count+e.Left == e.Wanted && !e.Early && e.Overtook == ""
	},
	Broken: alarmAccount{Rings: service.Rings{Wanted: 1, Count: 2}},
})

// storedAlarm is a write that has succeeded.
type storedAlarm struct{ Checked, Invalid, Duplicate bool }

var rulesCheck = feature.NewCheck(feature.Check[storedAlarm]{
	Name: "rules", Promise: 6, Rule: "a release stores no row that its check refuses, and Insert replaces no row",
	Holds: func(e storedAlarm) bool { return !e.Duplicate && (!e.Checked || !e.Invalid) }, Broken: storedAlarm{Duplicate: true},
})

var _ = feature.Register(feature.Feature{
	Name: "schedules", Class: feature.ClassWorkload,
	Parts: []quorate.Part{quorate.Write[setAlarm]("SIM.ALARM", "")},
	Run: func(a *feature.Actor) {
		acknowledged, previous := make(map[string]bool), ""
		for a.Think(300 * time.Millisecond) {
			alarm := drawAlarm(a)
			if previous != "" && a.Random.IntN(10) == 0 {
				alarm.Name = previous
			}
			if result, err := commandOrUpdate(a, alarm); err == nil && result.Stored {
				a.Activate()
				rulesCheck.On(a.World, storedAlarm{result.Checked, alarm.Times == 0, acknowledged[alarm.Name]})
				acknowledged[alarm.Name], previous = true, alarm.Name
			}
			checkRingsLeft(a)
		}
		a.AwaitRecovery()
		feature.AwaitBackground(a.World, func() []string { return soundAlarms(a) })
		settleAlarms(a, acknowledged)
	},
})

// ringTotals is the totals of the alarms in one state: as their rows give them, and as they are stored.
type ringTotals struct{ Want, Got map[int64]quorate.Total }

var ringTotalsCheck = feature.NewCheck(feature.Check[ringTotals]{
	Name: "several-groups", Promise: 10, Rule: "totals count a row once in each of its groups, with the sum of its amounts there",
	Holds: func(e ringTotals) bool { return maps.Equal(e.Want, e.Got) }, Broken: ringTotals{Got: map[int64]quorate.Total{0: {}}},
})

// checkRingsLeft checks the state of any node, however old that is.
func checkRingsLeft(a *feature.Actor) {
	l := draw.Pick(a.Random, a.Machines...).Running()
	if l == nil {
		return
	}
	ctx, cancel := context.WithTimeout(a.Quit, time.Second)
	defer cancel()
	e := ringTotals{Want: make(map[int64]quorate.Total)}
	err := l.Node.View(ctx, func(view *quorate.View) error {
		release := service.ReleaseOf(view)
		if !release.HasRules() {
			return nil
		}
		for _, alarm := range release.Alarms.Range(view) {
			for group := range (alarm.Times + 1) / 2 {
				e.Want[group] = quorate.Total{Count: e.Want[group].Count + 1, Sum: e.Want[group].Sum + min(alarm.Times-2*group, 2)}
			}
		}
		e.Got = maps.Collect(release.RingsLeft.Range(view))
		return nil
	}, quorate.Stale(time.Hour))
	if err == nil {
		ringTotalsCheck.On(a.World, e)
	}
}

func drawAlarm(a *feature.Actor) setAlarm {
	alarm := setAlarm{
		Name: string(a.NewID()), After: draw.Pick(a.Random, -time.Second, 0, 300*time.Millisecond, 5*time.Second), Times: draw.Pick[int64](a.Random, 0, 1, 1, 1, 1, 3, 6),
		Fault: draw.Pick(a.Random, service.NoFault, service.NoFault, service.NoFault, service.FailsOnce, service.StaysOnce),
	}
	if a.Random.IntN(20) == 0 {
		alarm.Fault = service.FailsAlways
	}
	if a.Plan.Has("clocks") || a.Plan.Has("clock-steps") {
		alarm.After -= 2 * plan.OffsetMax // the time of day follows the wall clocks, so a future time may move away
	}
	return alarm
}

// commandOrUpdate runs a command, which the leader's release executes, or its Apply in an Update on any node. After an error the outcome
// may be unknown.
func commandOrUpdate[R any](a *feature.Actor, command quorate.Command[R]) (result R, err error) {
	l := draw.Pick(a.Random, a.Machines...).Running()
	if l == nil || a.Random.IntN(2) == 0 {
		return feature.Settle(a, command)
	}
	ctx, cancel := context.WithTimeout(a.Quit, 3*time.Second)
	defer cancel()
	return quorate.UpdateOnce(ctx, l.Node, a.NewID(), command.Apply)
}

// allHaveRules reports whether each node that may lead has the schedule and the outbox.
func allHaveRules(a *feature.Actor) bool {
	for _, m := range a.Survivors() {
		if l := m.Running(); l != nil && !bridge.Extensions[*service.Release](l.Service)[0].HasRules() {
			return false
		}
	}
	return true
}

// soundAlarms returns the alarms that have yet to ring, although others always fail.
func soundAlarms(a *feature.Actor) (waiting []string) {
	if !allHaveRules(a) {
		return nil
	}
	a.MustView("read the alarms", func(view *quorate.View) error {
		waiting = nil
		for name, alarm := range service.ReleaseOf(view).Alarms.Range(view) {
			if alarm.Fault != service.FailsAlways {
				waiting = append(waiting, fmt.Sprintf("alarm %s: %+v", name, alarm))
			}
		}
		return nil
	})
	return waiting
}

// settleAlarms checks all alarms, also those from before a restore, and then cancels the rest: the final checks need an idle cluster.
func settleAlarms(a *feature.Actor, acknowledged map[string]bool) {
	var rings map[string]service.Rings
	var alarms map[string]service.Alarm
	a.MustView("read the rings", func(view *quorate.View) error {
		rings, alarms = maps.Collect(service.AlarmRings.Range(view)), maps.Collect(service.ReleaseOf(view).Alarms.Range(view))
		return nil
	})
	names := maps.Clone(acknowledged)
	for name := range rings {
		names[name] = acknowledged[name]
	}
	for name, must := range names {
		one, known := rings[name]
		scheduleCheck.On(a.World, alarmAccount{name, must, known, one, alarms[name].Times})
	}
	a.MustUpdate("cancel the alarms", func(tx *quorate.Tx) error {
		table := service.ReleaseOf(&tx.View).Alarms
		for name, alarm := range table.Range(tx) {
			one, _ := service.AlarmRings.Get(tx, name)
			one.Wanted -= alarm.Times
			service.AlarmRings.Put(tx, name, one)
			table.Delete(tx, name)
		}
		return nil
	})
	a.Sleep(twoRetries) // for the entry of a retry that was planned
}
