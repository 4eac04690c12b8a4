package sim_test

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

type link struct{ from, to int }

// host returns the network name of a machine, addr the first address of its node.
func host(i int) string { return fmt.Sprintf("n%d", i) }

func addr(i int) string { return host(i) + ":7302" }

func httpAddr(i int) string { return host(i) + ":7300" }

func respAddr(i int) string { return host(i) + ":7301" }

// joinAddr returns the name under which Config.Join lists a machine. In plans in which machines
// move, it leads to the machine wherever that is.
func (w *simulation) joinAddr(i int) string {
	if w.plan.Members {
		return fmt.Sprintf("join%d:7302", i)
	}
	return addr(i)
}

// locate returns the network address of the machine that has an address now.
func (w *simulation) locate(address string) string {
	var i int
	if _, err := fmt.Sscanf(address, "join%d:", &i); err == nil {
		return addr(i)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, p := range w.machines {
		if p.address == address {
			return addr(p.index)
		}
	}
	return strings.Replace(address, "n", "nobody", 1)
}

// changeAddresses gives two machines the addresses of each other, and any other number of machines new addresses. The
// caller holds their startStop.
func (w *simulation) changeAddresses(moving []*machine) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(moving) == 2 {
		moving[0].address, moving[1].address = moving[1].address, moving[0].address
		return
	}
	for _, p := range moving {
		w.moves++
		p.address = fmt.Sprintf("%s:%d", host(p.index), 8000+w.moves)
	}
}

// setDelays sets the latency of every link.
func (w *simulation) setDelays() {
	for _, a := range w.machines {
		for _, b := range w.machines {
			if a == b {
				continue
			}
			var mu sync.Mutex
			random := source(w.plan.Seed, "link "+host(a.index)+host(b.index))
			w.net.Delay(host(a.index), host(b.index), func() time.Duration {
				mu.Lock()
				defer mu.Unlock()
				delay, stalls := w.plan.Links.draw(random)
				delay *= time.Duration(max(a.slowdown.Load(), b.slowdown.Load(), 1))
				if stalls && delay > w.plan.ElectionTimeout/4 {
					w.disturb(delay)
				}
				return delay + time.Duration(max(a.lag.Load(), b.lag.Load()))
			})
		}
	}
}

// linksTo returns all links to a machine.
func (w *simulation) linksTo(target int) (ways []link) {
	for i := range w.machines {
		if i != target {
			ways = append(ways, link{i, target})
		}
	}
	return ways
}

// linksFrom returns all links from a machine.
func (w *simulation) linksFrom(source int) []link {
	ways := w.linksTo(source)
	for i, way := range ways {
		ways[i] = link{way.to, way.from}
	}
	return ways
}

// afterFault calls do when a fault ends, at the latest when all faults end.
func (w *simulation) afterFault(d time.Duration, do func()) {
	w.faults.Go(func() {
		sleep(w.faultsDone, d)
		do()
	})
}

// cutFor cuts links for the duration of a fault.
func (w *simulation) cutFor(f fault, ways []link) {
	if len(ways) == 0 {
		return
	}
	w.stats.countFault(f.Kind)
	w.cut(ways, 1)
	w.afterFault(f.For, func() { w.cut(ways, -1) })
}

// cut changes the number of faults that cut each link.
func (w *simulation) cut(ways []link, by int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, c := range ways {
		w.cutCounts[c] += by
		switch from, to := host(c.from), host(c.to); {
		case by > 0 && w.cutCounts[c] == 1:
			w.net.CutOneWay(from, to)
		case w.cutCounts[c] == 0:
			w.net.HealOneWay(from, to)
		}
	}
}

// impairment is one kind of fault on one link. It lasts until the last of several overlapping faults ends.
type impairment struct {
	kind kind
	way  link
}

// impairFor counts links as broken for the duration of a fault. set begins and ends the fault of one.
func (w *simulation) impairFor(f fault, ways []link, set func(from, to string, on bool)) {
	w.logEvent("impaired links: %v", ways)
	impair := func(by int) {
		for _, way := range ways {
			w.mu.Lock()
			w.impaired[way] += by
			w.impairedBy[impairment{f.Kind, way}] += by
			remaining := w.impairedBy[impairment{f.Kind, way}]
			w.mu.Unlock()
			if by > 0 || remaining == 0 {
				set(host(way.from), host(way.to), by > 0)
			}
		}
	}
	impair(1)
	w.afterFault(f.For, func() { impair(-1) })
}

// largeValues is the progress of the workload.
type largeValues struct {
	// offered counts the bytes of all calls so far.
	offered atomic.Int64
	// deleted is set once the deletion of the values was sent.
	deleted bool
}

// backlogTime returns how long the links may need for all large values so far: as entries, and again as a snapshot.
func (w *simulation) backlogTime() time.Duration {
	return 2 * w.plan.transferTime(stateOf[largeValues](w).offered.Load())
}

// linkTraffic holds the bytes that each machine had sent and received at the last observation.
type linkTraffic [machinesMax]int64

// linksAreBusy reports whether a link has been half full since the last call, which was some time ago.
func (w *simulation) linksAreBusy(elapsed time.Duration) (busy bool) {
	last := stateOf[linkTraffic](w)
	for i, rate := range settingOf[bandwidths](w.plan, "bandwidth") {
		sent, received := w.net.Traffic(host(i))
		busy = busy || rate > 0 && float64(sent+received-last[i]) > elapsed.Seconds()*float64(rate*mbit)/2
		last[i] = sent + received
	}
	return busy
}
