package workload

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/quorate/quorate/internal/test/sim/draw"
	"github.com/quorate/quorate/internal/test/sim/feature"
	"github.com/quorate/quorate/internal/test/sim/plan"
	"github.com/quorate/quorate/internal/test/sim/world"
)

// The workloads of core plans. CoreWorkloads starts them, and they activate themselves.
var _ = []*feature.Feature{
	feature.Register(feature.Feature{Name: "transactions", Class: feature.ClassWorkload}),
	feature.Register(feature.Feature{Name: "ttls", Class: feature.ClassWorkload}),
	feature.Register(feature.Feature{Name: "watches", Class: feature.ClassWorkload}),
	feature.Register(feature.Feature{Name: "waiters", Class: feature.ClassWorkload, Draw: func(p *plan.Plan, _ *rand.Rand) any {
		p.Queue = true
		return nil
	}}),
	feature.Register(feature.Feature{Name: "elections", Class: feature.ClassWorkload, Draw: func(p *plan.Plan, r *rand.Rand) any {
		p.Locks = draw.Pick(r, &plan.Locks{Limit: 1, Election: true, TTL: 4 * time.Second}, &plan.Locks{Limit: 1, Election: true, TTL: 8 * time.Second}, &plan.Locks{Limit: 2, Election: false, TTL: 4 * time.Second})
		return *p.Locks
	}}),
}

// CoreWorkloads holds the workloads of core plans. A product plan runs those that it has drawn.
type CoreWorkloads struct {
	sim      *world.World
	clients  *Clients
	leases   *leaseClients
	bank     *transferClients
	queue    *queueClients
	locks    *lockClients
	watchers *watchers
}

// NewCoreWorkloads returns workloads that call until quit ends.
func NewCoreWorkloads(quit context.Context, w *world.World) *CoreWorkloads {
	c := ClientsOf(w)
	c.sim, c.ring, c.quit = w, newKeyring(w.Plan.Load), quit
	return &CoreWorkloads{
		sim: w, clients: c, leases: &leaseClients{sim: w, quit: quit}, bank: &transferClients{sim: w, quit: quit},
		queue: &queueClients{sim: w, quit: quit}, locks: newLockClients(quit, w), watchers: &watchers{sim: w, stop: func() {}},
	}
}

// Start starts the workloads and the probes.
func (all *CoreWorkloads) Start() {
	all.watchers = startWatchers(all.sim)
	all.clients.start()
	all.leases.start()
	all.bank.start()
	all.queue.start()
	all.locks.start()
	startProbes(all.sim)
}

// Finish waits for the last calls after quit has ended.
func (all *CoreWorkloads) Finish() {
	all.clients.calls.Wait()
	all.leases.calls.Wait()
	all.bank.calls.Wait()
	all.queue.calls.Wait()
	all.locks.finish()
}

// Check compares what the workloads were told with the final state. It needs World.Effects.
func (all *CoreWorkloads) Check() {
	all.watchers.check()
	all.bank.check()
	all.queue.check()
}
