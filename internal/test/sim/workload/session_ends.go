package workload

import (
	"errors"
	"fmt"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/sim/draw"
	"github.com/quorate/quorate/internal/test/sim/feature"
	"github.com/quorate/quorate/lease"
)

// sessionEnds counts the runs of the function of lease.OnEnd for the sessions that openCounted has opened.
var sessionEnds = quorate.NewTable[lease.ID, int]("sessions.ends")

type openCounted struct{ TTL time.Duration }

func (c openCounted) Apply(tx *quorate.Tx) (lease.ID, error) {
	id, err := lease.Open(c).Apply(tx)
	sessionEnds.Put(tx, id, 0)
	return id, err
}

func countEnd(tx *quorate.Tx, ending lease.Ending) error {
	if runs, counted := sessionEnds.Get(tx, ending.Session); counted {
		sessionEnds.Put(tx, ending.Session, runs+1)
	}
	return nil
}

// countedSession is what one snapshot has of a session.
type countedSession struct {
	Session lease.ID
	Ended   bool
	Runs    int
}

type readCounted struct{}

func (readCounted) Read(view *quorate.View) (all []countedSession, _ error) {
	for id, runs := range sessionEnds.Range(view) {
		_, err := lease.Remaining{Session: id}.Read(view)
		all = append(all, countedSession{id, errors.Is(err, lease.ErrEnded), runs})
	}
	return all, nil
}

var endCheck = feature.NewCheck(feature.Check[countedSession]{
	Name: "session-end", Promise: 5, Rule: "a function of OnEnd runs once, in the transaction that ends its session",
	Holds: func(e countedSession) bool { return e.Ended && e.Runs == 1 || !e.Ended && e.Runs == 0 },
	Sound: countedSession{Ended: true, Runs: 1}, Broken: countedSession{Ended: true},
})

var _ = feature.Register(feature.Feature{
	Name: "session-ends", Class: feature.ClassWorkload,
	Parts: []quorate.Part{sessionEnds, quorate.Write[openCounted]("SIM.OPEN", ""), quorate.Read[readCounted]("SIM.COUNTED", "")},
	// With such a function, all sessions expire in another way.
	PartsIfDrawn: []quorate.Part{lease.OnEnd("count", countEnd)},
	Run: func(a *feature.Actor) {
		compare := func() (open []string) {
			all, err := quorate.Ask(a.Ctx, a.Program().Client, readCounted{})
			if err != nil {
				return []string{err.Error()}
			}
			for _, e := range all {
				if endCheck.On(a.World, e) && !e.Ended {
					open = append(open, fmt.Sprint("session ", e.Session))
				}
			}
			return open
		}
		for a.Think(2 * time.Second) {
			id, err := feature.Settle(a, openCounted{draw.Between(a.Random, time.Second, 5*time.Second)})
			if err == nil {
				a.Activate()
			}
			if err == nil && a.Random.IntN(2) == 0 {
				_, _ = feature.Settle(a, lease.Close{Session: id}) // otherwise it expires
			}
			compare()
		}
		a.AwaitRecovery()
		feature.AwaitBackground(a.World, compare)
	},
})
