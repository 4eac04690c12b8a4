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
	"github.com/quorate/quorate/internal/test/sim/service"
	"github.com/quorate/quorate/internal/test/sim/world"
)

// derivedLabels is the labels with their expiries in one state whose backfills are complete: as the hosts have them, and as
// the table of labels has them.
type derivedLabels struct {
	Want, Got map[service.HostLabel]time.Time
}

var backfillCheck = feature.NewCheck(feature.Check[derivedLabels]{
	Name: "backfills", Promise: 10, Rule: "whenever its backfills are complete, a derived table is exact, whichever releases have written",
	Holds:  func(e derivedLabels) bool { return maps.EqualFunc(e.Want, e.Got, time.Time.Equal) },
	Broken: derivedLabels{Got: map[service.HostLabel]time.Time{{}: {}}},
})

// hostCount and labelCount are small, so that most writes change or delete a row that a backfill has visited.
const hostCount, labelCount = 24, 4

var _ = feature.Register(feature.Feature{
	Name: "backfills", Class: feature.ClassWorkload, Needs: "releases",
	Parts: []quorate.Part{quorate.Write[service.PutHost]("SIM.HOST", "")},
	Run: func(a *feature.Actor) {
		a.Parallel(2, func(a *feature.Actor) {
			for a.Think(300 * time.Millisecond) {
				if l := draw.Pick(a.Random, a.Machines...).Running(); l != nil {
					writeHost(a, l)
				}
				checkAllLabels(a)
			}
		})
		a.AwaitRecovery()
		a.MustUpdate("delete the faulty hosts", func(tx *quorate.Tx) error {
			for id, host := range service.Hosts.Range(tx) {
				if host.Faulty {
					_, _ = service.PutHost{ID: id}.Apply(tx) // it never fails
				} else if !service.Hosts.Expiry(tx, id).IsZero() { // the final checks need an idle cluster
					_, _ = service.PutHost{ID: id, Host: host}.Apply(tx)
				}
			}
			return nil
		})
		awaitBackfills(a)
	},
	Verify: awaitBackfills,
})

// writeHost changes a random host: by a command, which the leader's release runs, or by a function, which the release of
// the node runs. The outcome does not matter, since the check compares two tables of one state.
func writeHost(a *feature.Actor, l *world.Process) {
	put := service.PutHost{ID: a.Random.IntN(hostCount), TTL: draw.Pick(a.Random, 0, 0, 0, time.Second, 10*time.Second)}
	put.Host = service.Host{Labels: a.Random.Perm(labelCount)[:a.Random.IntN(labelCount)], Faulty: a.Random.IntN(30) == 0}
	if put.Host.Faulty {
		put.TTL = 5 * time.Second // or the backfill would rarely be complete
	}
	ctx, cancel := context.WithTimeout(a.Quit, 3*time.Second)
	defer cancel()
	if a.Random.IntN(2) == 0 {
		_, _ = quorate.Do(ctx, l.Node, put)
		return
	}
	_ = l.Node.Update(ctx, func(tx *quorate.Tx) error {
		_, err := put.Apply(tx)
		return err
	})
}

// checkAllLabels checks the state of every node that has the backfills.
func checkAllLabels(a *feature.Actor) {
	for _, m := range a.Machines {
		if l := m.Running(); l != nil {
			checkLabels(a.Quit, a, l)
		}
	}
}

// checkLabels checks the state of a node, however old that is. It reports whether the node has backfills that are not complete.
func checkLabels(ctx context.Context, a *feature.Actor, l *world.Process) (incomplete bool) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	var e derivedLabels
	err := l.Node.View(ctx, func(view *quorate.View) error {
		if !service.ReleaseOf(view).HasBackfills() {
			return nil
		}
		if incomplete = !service.FillLabels.Complete(view) || !service.PruneLabels.Complete(view); incomplete {
			return nil
		}
		e = derivedLabels{make(map[service.HostLabel]time.Time), make(map[service.HostLabel]time.Time)}
		for id, host := range service.Hosts.Range(view) {
			for _, label := range host.Labels {
				e.Want[service.HostLabel{Label: label, Host: id}] = service.Hosts.Expiry(view, id)
			}
		}
		for key := range service.HostLabels.Keys(view) {
			e.Got[key] = service.HostLabels.Expiry(view, key)
		}
		return nil
	}, quorate.Stale(time.Hour))
	if err == nil && len(e.Want)+len(e.Got) > 0 {
		a.Activate()
		backfillCheck.On(a.World, e)
	}
	return incomplete
}

// awaitBackfills waits until the backfills are complete, unless some node lacks them and so may lead.
func awaitBackfills(a *feature.Actor) {
	feature.AwaitBackground(a.World, func() (work []string) {
		for _, m := range a.Survivors() {
			l := m.Running()
			if l == nil {
				continue
			}
			if !bridge.Extensions[*service.Release](l.Service)[0].HasBackfills() {
				return nil
			}
			if checkLabels(a.Ctx, a, l) {
				work = append(work, fmt.Sprintf("n%d: backfills %+v", m.Index, l.Node.Status(a.Ctx).Backfills))
			}
		}
		return work
	})
}
