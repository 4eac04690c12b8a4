package workload

import (
	"context"
	"maps"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/sim/draw"
	"github.com/quorate/quorate/internal/test/sim/feature"
	"github.com/quorate/quorate/internal/test/sim/service"
	"github.com/quorate/quorate/internal/test/sim/world"
)

// The records are rows that exist before the first rollout, and never change. Every node must compare them before it uses an index, so
// no answer about them may ever be wrong. The other scores are written all the time, also by a leader with another function after a node
// has compared its index. Only the comparison in the background finds those.
const recordCount = 8

// recordAnswers is what the indexes and totals of a node say about the records, in one state.
type recordAnswers struct {
	Node int
	// Found counts the records that both indexes have under their keys. Excess is how far their total is above their sum.
	Found  int
	Excess quorate.Total
	// TookDuplicate is true if a second row was given the score of a record.
	TookDuplicate bool
}

var changedIndexCheck = feature.NewCheck(feature.Check[recordAnswers]{
	Name: "changed-index", Promise: 6, Rule: "no node ever answers from an index or totals that another function has filled",
	Holds: func(e recordAnswers) bool {
		return e.Found == recordCount && e.Excess == quorate.Total{} && !e.TookDuplicate
	},
	Sound: recordAnswers{Found: recordCount}, Broken: recordAnswers{Found: recordCount - 1},
})

// missedRows is for how long the lookups of a node have missed rows while the cluster was calm, and the time of the run.
type missedRows struct {
	Node     int
	For, Now time.Duration
}

var laterRowsCheck = feature.NewCheck(feature.Check[missedRows]{
	Name: "later-rows", Promise: 10, Rule: "a node soon finds the entries that a leader with another function has written after its comparison",
	// A follower pauses between two comparisons for a quarter of the age of the term.
	Holds: func(e missedRows) bool { return e.For <= 5*time.Second+e.Now/4 },
	Sound: missedRows{For: time.Second}, Broken: missedRows{For: time.Minute, Now: time.Minute},
})

// The check background finds an index that is filled again forever, or never.
var _ = feature.Register(feature.Feature{
	Name: "changed-index", Class: feature.ClassWorkload, Needs: "releases",
	Prepare: func(a *feature.Actor) {
		a.MustUpdate("store the records", func(tx *quorate.Tx) error {
			for i := range recordCount {
				service.ScoresOf(&tx.View).Table.Put(tx, service.ScoresMax+i, service.ScoresMax+i)
			}
			return nil
		})
	},
	Run: func(a *feature.Actor) {
		missingSince := make(map[*world.Process]time.Duration)
		for a.Think(100 * time.Millisecond) {
			if l := draw.Pick(a.Random, a.Machines...).Running(); l != nil {
				draw.Pick(a.Random, writeScore, writeScore, repeatRecord)(a, l)
			}
			checkScores(a, missingSince)
		}
	},
	Verify: func(a *feature.Actor) {
		for missingSince := make(map[*world.Process]time.Duration); checkScores(a, missingSince) && a.Ctx.Err() == nil; {
			a.Sleep(time.Second)
		}
	},
})

// repeatRecord tries to give a second row the score of a record.
func repeatRecord(a *feature.Actor, l *world.Process) {
	score := service.ScoresMax + a.Random.IntN(recordCount)
	ctx, cancel := context.WithTimeout(a.Quit, time.Second)
	defer cancel()
	hasRecord := false // a restore may lead to a state before the records
	err := l.Node.Update(ctx, func(tx *quorate.Tx) error {
		table := service.ScoresOf(&tx.View).Table
		if _, hasRecord = table.Get(tx, score); hasRecord {
			table.Put(tx, -1, score)
		}
		return nil
	})
	changedIndexCheck.On(a.World, recordAnswers{Node: l.Machine.Index, Found: recordCount, TookDuplicate: err == nil && hasRecord})
}

// askForRecords returns the answers of a view, and whether its state has the records.
func askForRecords(view *quorate.View) (e recordAnswers, hasRecords bool) {
	s := service.ScoresOf(view)
	e.Excess = s.Sums.Get(view, true)
	for id, score := range s.Table.Range(view, quorate.From(service.ScoresMax)) {
		hasRecords = true
		e.Excess = quorate.Total{Count: e.Excess.Count - 1, Sum: e.Excess.Sum - int64(s.KeyOf(score))}
		if holder, _, _ := s.Records.Get(view, s.KeyOf(score)); holder == id && s.Index.Count(view, quorate.Equal(s.KeyOf(score))) == 1 {
			e.Found++
		}
	}
	return e, hasRecords
}

// writeScore stores a random row. The outcome does not matter, since the check compares a table and an index of one state.
func writeScore(a *feature.Actor, l *world.Process) {
	id, score := a.Random.IntN(16), a.Random.IntN(service.ScoresMax)
	ctx, cancel := context.WithTimeout(a.Quit, time.Second)
	defer cancel()
	_ = l.Node.Update(ctx, func(tx *quorate.Tx) error {
		service.ScoresOf(&tx.View).Table.Put(tx, id, score)
		return nil
	})
}

// checkScores looks up each row on every node, and reports whether one misses a row.
func checkScores(a *feature.Actor, missingSince map[*world.Process]time.Duration) (anyMisses bool) {
	for _, m := range a.Machines {
		l := m.Running()
		if l == nil || !missesScore(a, l) {
			delete(missingSince, l)
			continue
		}
		anyMisses = true
		if missingSince[l] == 0 {
			missingSince[l] = a.Now()
		}
		laterRowsCheck.On(a.World, missedRows{m.Index, min(a.Now()-missingSince[l], a.Observed().Calm()), a.Now()})
	}
	return anyMisses
}

func missesScore(a *feature.Actor, l *world.Process) (misses bool) {
	ctx, cancel := context.WithTimeout(a.Ctx, time.Second)
	defer cancel()
	err := l.Node.View(ctx, func(view *quorate.View) error {
		if e, hasRecords := askForRecords(view); hasRecords {
			e.Node = l.Machine.Index
			changedIndexCheck.On(a.World, e)
		}
		s := service.ScoresOf(view)
		for id, score := range s.Table.Range(view) {
			a.Activate()
			_, found := maps.Collect(s.Index.Range(view, quorate.Equal(s.KeyOf(score))))[id]
			misses = misses || !found
		}
		return nil
	}, quorate.Stale(time.Hour))
	if err == nil && !misses {
		laterRowsCheck.On(a.World, missedRows{Node: l.Machine.Index})
	}
	return misses && err == nil
}
