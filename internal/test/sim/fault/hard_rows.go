package fault

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/test/sim/feature"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/rows"
)

// The feature hard-rows runs one backfill beside a writer, after a repair, with a slow row, and with a row that ends the process.
// Indexes and migrations have the same loop. Like fatalCommand, it waits until the other faults have ended.

// chore is a row of that backfill. Its function calls the visitor of the Run.
type chore struct{ Run int64 }

var (
	chores      = quorate.NewTable[int, chore]("chores")
	otherChores = quorate.NewTable[int, chore]("chores.other")
	// choreVisitors has a *choreRun for each number from fatalRuns.
	choreVisitors sync.Map

	doChores = quorate.NewBackfill(chores, "chores.do", func(tx *quorate.Tx, id int, c chore) error {
		if run, ok := choreVisitors.Load(c.Run); ok {
			(*run.(*choreRun).visit.Load())(id, bridge.Handle(&tx.View).At().Term)
		}
		time.Sleep(3 * time.Millisecond) // so a pass takes many steps
		return nil
	})
)

// choreCount is the number of rows, and hardChore the row that is slow or fatal.
const choreCount, hardChore = 20, 10

// needlessVisits counts the calls of the function in one situation.
type needlessVisits struct {
	Situation  string
	Count, Max int
}

var hardRowsCheck = feature.NewCheck(feature.Check[needlessVisits]{
	Name: "hard-rows", Promise: 10, Rule: "a fill visits no appended row, and repeats neither a pass nor a slow or fatal row without a cause",
	Holds: func(e needlessVisits) bool { return e.Count <= e.Max }, Broken: needlessVisits{Count: 1},
})

var _ = feature.Register(feature.Feature{
	Name: "hard-rows", Class: feature.ClassFault,
	PartsIfDrawn: []quorate.Part{doChores, otherChores},
	Verify: func(a *feature.Actor) {
		r := &choreRun{Actor: a, number: fatalRuns.Add(1)}
		r.onVisit(func(int, uint64) {})
		choreVisitors.Store(r.number, r)
		defer choreVisitors.Delete(r.number)
		a.Activate()
		r.store(0, choreCount)
		r.besideAWriter()
		r.afterAnotherRepair()
		r.withASlowRow()
		r.withAFatalRow()
	},
})

// choreRun is the feature in one world.
type choreRun struct {
	*feature.Actor
	number int64
	visit  atomic.Pointer[func(id int, term uint64)]
}

func (r *choreRun) onVisit(visit func(id int, term uint64)) { r.visit.Store(&visit) }

func (r *choreRun) store(first, count int) {
	r.MustUpdate("store chores", func(tx *quorate.Tx) error {
		for id := range count {
			chores.Put(tx, first+id, chore{r.number})
		}
		return nil
	})
}

// repair stores a row as an administrator does. The backfill begins again if the table is its own.
func (r *choreRun) repair(table string) {
	id, change := r.NewID(), rows.Change{Row: fmt.Appendf(nil, `{"run":%d}`, r.number), Overwrite: true}
	r.Insist("repair a row of "+table, func() error {
		return r.OnNode(func(n *node.Node) error {
			_, err := rows.New(n, nil).Put(r.Ctx, id, rows.Key{Table: table, Key: []byte("0")}, change)
			return err
		})
	})
}

func (r *choreRun) awaitComplete() {
	feature.AwaitBackground(r.World, func() []string {
		err := r.OnNode(func(n *node.Node) error {
			return n.View(r.Ctx, func(view *quorate.View) error {
				if !doChores.Complete(view) {
					return errors.New("the chores are not done")
				}
				return nil
			})
		})
		if err != nil {
			return []string{err.Error()}
		}
		return nil
	})
}

func (r *choreRun) besideAWriter() {
	var halfway, appended atomic.Bool
	var visits atomic.Int64
	r.Sleep(time.Second) // the leader samples the first rows
	r.onVisit(func(id int, _ uint64) {
		if id >= choreCount {
			visits.Add(1)
		} else if id > hardChore {
			halfway.Store(true)
		}
		if !appended.Load() {
			time.Sleep(30 * time.Millisecond) // so that the pass is still running then
		}
	})
	r.repair("chores")
	for began := r.Now(); !halfway.Load() && r.Now()-began < feature.BackgroundMax && r.Ctx.Err() == nil; {
		r.Sleep(10 * time.Millisecond)
	}
	r.store(choreCount, choreCount)
	appended.Store(true)
	r.awaitComplete()
	hardRowsCheck.On(r.World, needlessVisits{"rows were appended during a pass", int(visits.Load()), 0})
}

func (r *choreRun) afterAnotherRepair() {
	var visits atomic.Int64
	r.onVisit(func(int, uint64) { visits.Add(1) })
	r.repair("chores.other")
	r.awaitComplete()
	hardRowsCheck.On(r.World, needlessVisits{"another table was repaired", int(visits.Load()), 0})
}

// removeHardRow lets the backfill complete, and then stores the row again.
func (r *choreRun) removeHardRow() {
	r.MustUpdate("delete a chore", func(tx *quorate.Tx) error { chores.Delete(tx, hardChore); return nil })
	r.awaitComplete()
	r.onVisit(func(int, uint64) {})
	r.store(hardChore, 1)
	r.Disturb(0)
}

func (r *choreRun) withASlowRow() {
	var mu sync.Mutex // guards byTerm
	byTerm, slowTime := make(map[uint64]int), r.Plan.CallTimeout+time.Second
	r.onVisit(func(id int, term uint64) {
		if id != hardChore {
			return
		}
		mu.Lock()
		byTerm[term]++
		visits := byTerm[term]
		mu.Unlock()
		hardRowsCheck.On(r.World, needlessVisits{"a row is too slow", visits, 1})
		r.Disturb(2 * slowTime)
		time.Sleep(slowTime)
	})
	r.repair("chores")
	r.Sleep(5*time.Second + 3*slowTime)
	r.removeHardRow()
}

func (r *choreRun) withAFatalRow() {
	var crashes atomic.Int64
	crashed := make(chan int, len(r.Machines))
	r.onVisit(func(id int, term uint64) {
		if id != hardChore {
			return
		}
		if leader := leaderOfTerm(r.World, term); leader >= 0 {
			r.Disturb(fatalCallTime)
			hardRowsCheck.On(r.World, needlessVisits{"a row ends the process", int(crashes.Add(1)), 2 * len(r.Machines)})
			exitProcess(r.World, r.Machines[leader])
			select {
			case crashed <- leader:
			default:
			}
		}
	})
	r.repair("chores")
	isRefusal := func(job node.JobStatus) bool { return strings.Contains(job.Error, "the process has ended twice") }
	for began := r.Now(); r.Ctx.Err() == nil; r.Sleep(200 * time.Millisecond) {
		for len(crashed) > 0 { // as a supervisor does
			m := r.Machines[<-crashed]
			m.Exclusive(m.Start)
		}
		if o := r.Observed(); slices.ContainsFunc(o.Statuses[o.Leader].Jobs, isRefusal) {
			break
		}
		if r.Now()-began > feature.BackgroundMax {
			r.Fail("hard-rows", "the status does not name the row that has ended %d processes", crashes.Load())
		}
	}
	r.onVisit(func(int, uint64) {})
	r.removeHardRow()
}
