package sim_test

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/memnet"
	"github.com/quorate/quorate/node"
)

// machine has a disk and a clock, and runs one node after another.
type machine struct {
	index int
	sim   *simulation
	clock *clock
	// slowdown is the factor by which all traffic from and to this machine is slower; 0 means 1.
	slowdown atomic.Int64
	// lag is the time that is added to all traffic from and to this machine.
	lag      atomic.Int64
	hardware hardware
	// peerBytes counts the bytes that were written to connections that this machine has dialed.
	peerBytes atomic.Int64
	// led is when the machine last led; 0 if it has not. Only the check of liveness uses it.
	led time.Duration
	// firstLevel selects a release that supports only the first level.
	firstLevel atomic.Bool
	// startStop is held while the node is started or stopped. It is a channel because that takes
	// time.
	startStop chan struct{}

	// mu guards the fields below.
	mu sync.Mutex
	// process is the running node; nil if there is none.
	process *process
	// state is what the node has stored durably, as seen from outside.
	state *diskState
	// address is that of the node. It changes only while startStop is held, and is also guarded by
	// simulation.mu.
	address string
	// image is the disk of the running node, and the disk for the next start.
	image *vfs.MemFS
	// starts counts the nodes that ran here.
	starts int
	// older selects the older release of the service.
	older bool
	// out is why no node may run here now; empty if one may.
	out string
	// checked is the index up to which the journal was compared with the committed entries.
	checked uint64
}

func newPlace(w *simulation, i int) *machine {
	return &machine{
		index: i, sim: w, clock: newClock(w.plan.Clocks[i]), state: newDiskState(i), address: addr(i),
		startStop: make(chan struct{}, 1), image: vfs.NewCrashableMem(),
	}
}

// log returns a logger that writes to the event log.
func (p *machine) log() *slog.Logger { return slog.New(eventLogHandler{p.sim, host(p.index)}) }

// running returns the running node, or nil.
func (p *machine) running() *process {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.process
}

// currentDisk returns the disk of the machine.
func (p *machine) currentDisk() *vfs.MemFS {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.image
}

// currentState returns what the node of the machine has stored durably.
func (p *machine) currentState() *diskState {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.state
}

// isOut reports whether no node may run here now.
func (p *machine) isOut() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.out != ""
}

// isSpare reports whether the machine has not joined yet.
func (p *machine) isSpare() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.out == spare
}

// leaveSpares lets a node run on a spare machine, and reports whether the machine was a spare.
func (p *machine) leaveSpares() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.out != spare {
		return false
	}
	p.out = ""
	return true
}

// keepOut prevents further starts, unless another process than last runs already. The caller holds startStop.
func (p *machine) keepOut(last *process, why string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.process == nil || p.process == last {
		p.out = why
	}
}

// forgetProcess makes the machine count as down. The caller holds startStop, and ends the process.
func (p *machine) forgetProcess() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.process = nil
}

// setDisk sets the disk for the next start.
func (p *machine) setDisk(image *vfs.MemFS) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.image = image
}

// start starts a node on the image. The caller holds startStop.
func (p *machine) start() {
	w := p.sim
	p.mu.Lock()
	// After a failed check, sleeps return at once: a node that cannot stay up would be restarted
	// forever while no time passes.
	if p.process != nil || p.out != "" || w.closing.Load() || w.ctx.Err() != nil {
		p.mu.Unlock()
		return
	}
	p.starts++
	mem, lives := p.image, p.starts
	p.mu.Unlock()
	before, mayRejoin := identityOn(p), p.mayRejoin()
	if before == "" {
		p.forgetState()
	}
	d := newDisk(mem, source(w.plan.Seed, fmt.Sprintf("disk %d/%d", p.index, lives)))
	d.hardware, d.hasSize = &p.hardware, slices.Contains(w.plan.Kinds, fullDisk) || w.plan.Product != nil
	l := &process{machine: p, service: p.program(), began: w.now(), levelMax: p.levelMax(), disk: d, host: w.net.Host(host(p.index))}
	l.probed, l.endProbes = context.WithCancel(w.faultsDone)
	w.lastStart.Store(int64(l.began))
	d.onSync = func(m walRecord) {
		if !l.ended.Load() && !w.restored.Load() {
			p.synced(d, m)
		}
	}
	d.onVote = func(v vote) {
		if !l.ended.Load() && !w.restored.Load() {
			p.voted(v)
		}
	}
	d.onBadWrite = func(err error) { w.fail("log", "n%d writes to its log %v", p.index, err) }
	if err := l.launch(); err != nil {
		l.host.PowerOff()
		if l.restartsToRejoin(err) { // the other members have no sound majority now
			w.background.Go(p.startLater)
		} else if l.remedy(err) {
			p.start()
		} else if !d.faulted.Load() {
			w.fail("restart", "n%d does not start on its own disk: %v", p.index, err)
		}
		return
	}
	l.id = l.status().ID
	if mayRejoin && before != "" && before != l.id {
		w.logEvent("n%d gives up the id %s", p.index, before)
		p.loseDisk(before)
		p.forgetState()
		before = ""
	}
	state := p.currentState()
	w.mu.Lock()
	other := w.disks[l.id]
	w.disks[l.id] = state
	w.mu.Unlock()
	w.setStopped(l.id, false)
	if other != nil && other != state || before != "" && before != l.id {
		w.fail("members", "n%d starts as %s, before it was %q: an id belongs to one disk", p.index, l.id, before)
	}
	p.mu.Lock()
	p.process, p.checked = l, 0
	p.mu.Unlock()
	w.logEvent("n%d starts, run %d, as %s", p.index, lives, l.id)
	w.background.Go(func() { p.awaitStop(l) })
}

// startLater starts a node after the pause of a service manager.
func (p *machine) startLater() {
	p.sim.sleep(repair)
	p.exclusive(p.start)
}

// forgetState begins the record of a node with a new id.
func (p *machine) forgetState() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.state = newDiskState(p.index)
}

// remedy reports whether an error of the node is due to its release or to a damaged log. It does what an operator would do.
func (l *process) remedy(err error) bool {
	return l.machine.isTooOld(err) || l.hasWrongRelease(err) || l.restartsToRejoin(err)
}

// program returns the release of the service that runs here.
func (p *machine) program() *quorate.Service {
	if p.sim.plan.Product != nil {
		d := p.sim.releases()
		return d.chain[d.installed[p.index].Load()].service
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.older {
		return olderService
	}
	return service
}

// upgrade restarts the node with the newer release.
func (p *machine) upgrade() {
	p.exclusive(func() {
		p.closeNode(2 * time.Second)
		p.mu.Lock()
		p.older = false
		p.mu.Unlock()
		p.sim.logEvent("n%d is upgraded", p.index)
		p.sim.stats.countUpgrade()
		p.start()
	})
}

// awaitStop waits until a node stops, which must have a reason.
func (p *machine) awaitStop(l *process) {
	<-l.node.Done()
	if l.ended.Load() || l.closing.Load() || l.removed.Load() {
		return
	}
	if removed := isRemoved(l.node.Err()); !l.disk.faulted.Load() && !(removed && p.sim.wasRemoved(l.id)) && !l.remedy(l.node.Err()) {
		p.sim.fail("stop", "n%d stopped by itself: %v", p.index, l.node.Err())
	}
	p.sim.logEvent("n%d stopped: %v", p.index, l.node.Err())
	p.exclusive(func() { p.crash(l, 50) })
	sleep(p.sim.faultsDone, repair)
	p.exclusive(p.start)
}

// repair is how long a node that stopped by itself stays down.
const repair = 700 * time.Millisecond

// exclusive calls do while holding startStop.
func (p *machine) exclusive(do func()) {
	p.startStop <- struct{}{}
	defer func() { <-p.startStop }()
	do()
}

// crash cuts the power of a node. Each unsynced write survives with a probability of percent. The
// caller holds startStop.
func (p *machine) crash(l *process, percent int) {
	w := p.sim
	p.mu.Lock()
	if p.process != l || l == nil {
		p.mu.Unlock()
		return
	}
	p.process = nil
	lives := p.starts
	p.mu.Unlock()
	w.logEvent("n%d loses power; %d %% of the unsynced data survives", p.index, percent)
	// From here on its replies are dropped, so that nothing is acknowledged that the image lacks.
	l.ended.Store(true)
	l.endProbes()
	w.setStopped(l.id, true)
	l.host.PowerOff()
	image := l.disk.mem.CrashClone(vfs.CrashCloneCfg{
		UnsyncedDataPercent: percent, RNG: source(w.plan.Seed, fmt.Sprintf("crash %d/%d", p.index, lives)),
	})
	p.setDisk(image)
	w.background.Go(func() { l.close(canceled()) })
	if !w.restored.Load() {
		p.inspect(l.disk, image)
	}
}

// closeNode shuts a node down as an operator does. The caller holds startStop.
func (p *machine) closeNode(wait time.Duration) {
	l := p.running()
	if l == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), wait)
	defer cancel()
	l.closing.Store(true)
	p.forgetProcess()
	err := l.close(ctx)
	l.ended.Store(true)
	p.sim.setStopped(l.id, true)
	l.host.PowerOff()
	if err != nil && !l.disk.faulted.Load() && !(isRemoved(err) && p.sim.wasRemoved(l.id)) && !l.remedy(err) {
		p.sim.fail("stop", "n%d closes with %v", p.index, err)
	}
	if p.hardware.damaged.Load() { // a store that has failed to open releases its lock in the background
		time.Sleep(time.Millisecond)
	}
	if l.disk.faulted.Load() {
		p.inspect(l.disk, l.disk.mem)
	}
	p.setDisk(l.disk.mem)
}

// spare is why a machine does not run that has not joined yet.
const spare = "it has not joined yet"

// restartWith stops the node of a machine in order, makes a change, and starts the node again if it was running.
func (p *machine) restartWith(change func()) {
	p.exclusive(func() {
		runs := p.running() != nil
		p.closeNode(2 * time.Second)
		change()
		if runs {
			p.start()
		}
	})
}

// currentJournal returns the journal of the machine.
func (p *machine) currentJournal() *journal { return p.currentState().journal }

// durableDisk returns what would be on the disk of a machine after a power failure.
func (p *machine) durableDisk() *vfs.MemFS { return p.currentDisk().CrashClone(vfs.CrashCloneCfg{}) }

// loseDisk notes that the disk of a node is lost.
func (p *machine) loseDisk(id string) {
	p.sim.mu.Lock()
	defer p.sim.mu.Unlock()
	p.sim.disks[id].lost = true
}

// replaceDisk starts a node on an empty disk, as an operator does after a loss. The caller holds
// startStop.
func (p *machine) replaceDisk() {
	p.mu.Lock()
	p.out, p.image = "", vfs.NewCrashableMem()
	p.mu.Unlock()
	p.start()
}

// startGhost starts a node that must take no part in the cluster.
func (p *machine) startGhost(image *vfs.MemFS, change func(*node.Config)) (*node.Node, *memnet.Host, error) {
	w := p.sim
	d := newDisk(image, source(w.plan.Seed, "ghost"))
	d.onSync, d.onBadWrite = func(walRecord) {}, func(error) {}
	h := w.net.Host(host(p.index))
	config := w.config(p, d, h)
	if change != nil {
		change(&config)
	}
	program := p.program()
	if program == olderService {
		program = service
	}
	n, err := node.Start(program, config)
	if err != nil {
		h.PowerOff()
	}
	return n, h, err
}
