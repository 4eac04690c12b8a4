package sim_test

import (
	"context"
	"math/rand/v2"
	"time"
)

// The workloads of core plans. coreWorkloads starts them, and they activate themselves.
var _ = []*feature{
	register(feature{name: "transactions", class: classWorkload}),
	register(feature{name: "ttls", class: classWorkload}),
	register(feature{name: "watches", class: classWorkload}),
	register(feature{name: "waiters", class: classWorkload, draw: func(p *plan, _ *rand.Rand) any {
		p.Queue = true
		return nil
	}}),
	register(feature{name: "elections", class: classWorkload, draw: func(p *plan, r *rand.Rand) any {
		p.Locks = pick(r, &lockPlan{1, true, 4 * time.Second}, &lockPlan{1, true, 8 * time.Second}, &lockPlan{2, false, 4 * time.Second})
		return *p.Locks
	}}),
}

// coreWorkloads holds the workloads of core plans. A product plan runs those that it has drawn.
type coreWorkloads struct {
	sim      *simulation
	clients  *clients
	leases   *leaseClients
	bank     *transferClients
	queue    *queueClients
	locks    *lockClients
	watchers *watchers
}

// newCoreWorkloads returns workloads that call until quit ends.
func newCoreWorkloads(quit context.Context, w *simulation) *coreWorkloads {
	c := clientsOf(w)
	c.sim, c.ring, c.quit = w, newKeyring(w.plan.Load), quit
	return &coreWorkloads{
		sim: w, clients: c, leases: &leaseClients{sim: w, quit: quit}, bank: &transferClients{sim: w, quit: quit},
		queue: &queueClients{sim: w, quit: quit}, locks: newLockClients(quit, w), watchers: &watchers{sim: w, stop: func() {}},
	}
}

// start starts the workloads and the probes.
func (all *coreWorkloads) start() {
	all.watchers = startWatchers(all.sim)
	all.clients.start()
	all.leases.start()
	all.bank.start()
	all.queue.start()
	all.locks.start()
	startProbes(all.sim)
}

// finish waits for the last calls after quit has ended.
func (all *coreWorkloads) finish() {
	all.clients.calls.Wait()
	all.leases.calls.Wait()
	all.bank.calls.Wait()
	all.queue.calls.Wait()
	all.locks.finish()
}

// check compares what the workloads were told with the final state. It needs simulation.effects.
func (all *coreWorkloads) check() {
	all.watchers.check()
	all.bank.check()
	all.queue.check()
}
