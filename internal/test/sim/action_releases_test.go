package sim_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"regexp"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/rows"
)

var _ = register(feature{
	name: "releases", class: classAction,
	draw: func(_ *plan, r *rand.Rand) any { return drawReleases(r) },
	inject: func(a *actor, f fault, _ *machine) {
		d := a.releases()
		for d.rolling.Swap(true) {
			if !a.wait(time.Second) {
				return
			}
		}
		defer d.rolling.Store(false)
		for len(unfinishedWork(a.simulation)) > 0 {
			if !a.wait(time.Second) {
				return
			}
		}
		rollOut(a, f)
	},
	run: callNewCommands,
})

// rollOut installs the next release or skips one. Halfway, it pauses for the duration of the fault, and may roll back.
func rollOut(a *actor, f fault) {
	d := a.releases()
	if late := d.current(); d.refused.Load() && late.from != late.to { // without a leader, the refusal has followed the rollout
		deploy(a, late.from, a.random.Perm(len(a.machines)))
		d.target.Store(d.base.Load())
	}
	d.base.Store(d.target.Load())
	d.target.Store(min(d.base.Load()+pick[int64](a.random, 1, 1, 2), releasesMax))
	d.irreversible.Store(false)
	d.refused.Store(false)
	r := d.current()
	d.rollouts.Store(r, nil)
	a.logEvent("release %d replaces release %d", r.to.Number, r.from.Number)
	a.activate()
	r.to.broken.Store(r.to.Faulty)
	defer r.to.broken.Store(false)

	order := a.random.Perm(len(a.machines))
	first := order[:1+a.random.IntN(max(1, len(order)-1))]
	deploy(a, r.to, first)
	a.wait(f.For)
	if a.random.IntN(3) == 0 && !r.lacksDeclarations() {
		deploy(a, r.from, first)
	}
	deploy(a, r.to, order)
	if d.refused.Load() {
		deploy(a, r.from, order)
		d.target.Store(d.base.Load())
	} else if r.to.Faulty && !stateOf[faultyRow](a.simulation).repaired.Load() && a.wait(5*time.Second) {
		rollBackFaulty(a, r)
	}
}

// deploy restarts machines with a release, one after the other.
func deploy(a *actor, r *release, order []int) {
	for _, i := range order {
		installed := &a.releases().installed[i]
		if installed.Load() != int64(r.Number) {
			a.logEvent("n%d gets release %d", i, r.Number)
			a.machines[i].restartWith(func() { installed.Store(int64(r.Number)) })
			a.wait(between(a.random, 200*time.Millisecond, 3*time.Second))
		}
	}
}

// faultyRollout is the result of going back from a release whose function panics for a row.
type faultyRollout struct {
	Migrations []node.MigrationStatus
	Refused    bool
}

var rollbackCheck = newCheck(check[faultyRollout]{
	name: "rollback", promise: 10, rule: "a release whose migration cannot finish can be rolled back",
	holds: func(e faultyRollout) bool { return !e.Refused }, broken: faultyRollout{Refused: true},
})

// rollBackFaulty tries the old release on the leader, if the faulty function has kept a migration from finishing.
func rollBackFaulty(a *actor, r rollout) {
	o := a.observed()
	stuck := o.statuses[o.leader].Migrations
	if len(stuck) == 0 || o.calm() < 2*time.Second || o.full != 0 {
		return
	}
	leader := []int{o.leader.machine.index}
	deploy(a, r.from, leader)
	rollbackCheck.on(a.simulation, faultyRollout{stuck, a.releases().irreversible.Load()})
	deploy(a, r.to, leader)
	if a.plan.has("row-repairs") {
		repairFaultyRow(a, stuck)
	}
}

// callNewCommands calls the newest command of each node through that node.
func callNewCommands(a *actor) {
	for a.wait(time.Second) {
		l := pick(a.random, a.machines...).running()
		if l == nil {
			continue
		}
		if added := bridge.Extensions[*release](l.service)[0].added; len(added) > 0 {
			_, _ = quorate.Do(a.quit, l.node, added[len(added)-1].command) // the check of elections judges the effect
		}
	}
}

// faultyRow notes that the operator may have repaired faultyKey, so that no later function fails for it.
type faultyRow struct{ repaired atomic.Bool }

var failedRowName = regexp.MustCompile(`row ("[^"]*") of table "([^"]*)"`)

// repairFaultyRow repairs the row that the status names. The checks of rows and of background work judge the result.
func repairFaultyRow(a *actor, stuck []node.MigrationStatus) {
	name := failedRowName.FindStringSubmatch(fmt.Sprint(stuck))
	l := a.newerNode(a.random.IntN(len(a.machines)))
	if name == nil || l == nil {
		return
	}
	editor, key := rows.New(l.node, nil), rows.Key{Table: name[2], Key: []byte(name[1])}
	var change rows.Change
	line, err := editor.Get(a.ctx, key)
	if err == nil {
		err = json.Unmarshal(line, &change)
	}
	if err == nil {
		stateOf[faultyRow](a.simulation).repaired.Store(true)
		change.Version = max(change.Version, 1)
		change.Row = bytes.Replace(change.Row, []byte("false"), []byte("true"), 1)
		_, err = editor.Put(a.ctx, a.newID(), key, change)
	}
	a.logEvent("the operator has repaired %s: %v", name[0], err)
	if err == nil {
		a.wait(5 * time.Second) // the function is still faulty
	}
}
