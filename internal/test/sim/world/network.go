package world

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/internal/test/sim/draw"
	"github.com/quorate/quorate/internal/test/sim/plan"
)

// Link is one direction between two machines.
type Link struct{ From, To int }

// Host returns the network name of a machine.
func Host(i int) string { return fmt.Sprintf("n%d", i) }

// Addr returns the first address of the node of a machine.
func Addr(i int) string { return Host(i) + ":7302" }

// HTTPAddr returns the address of a machine's HTTP API.
func HTTPAddr(i int) string { return Host(i) + ":7300" }

// RESPAddr returns the address at which a machine serves the Redis protocol.
func RESPAddr(i int) string { return Host(i) + ":7301" }

// joinAddr returns the name under which Config.Join lists a machine. In plans in which machines
// move, it leads to the machine wherever that is.
func (w *World) joinAddr(i int) string {
	if w.Plan.Members {
		return fmt.Sprintf("join%d:7302", i)
	}
	return Addr(i)
}

// locate returns the network address of the machine that has an address now.
func (w *World) locate(address string) string {
	var i int
	if _, err := fmt.Sscanf(address, "join%d:", &i); err == nil {
		return Addr(i)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, p := range w.Machines {
		if p.Address == address {
			return Addr(p.Index)
		}
	}
	return strings.Replace(address, "n", "nobody", 1)
}

// ChangeAddresses gives two machines the addresses of each other, and any other number of machines new addresses. The
// caller holds their StartStop.
func (w *World) ChangeAddresses(moving []*Machine) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(moving) == 2 {
		moving[0].Address, moving[1].Address = moving[1].Address, moving[0].Address
		return
	}
	for _, p := range moving {
		w.moves++
		p.Address = fmt.Sprintf("%s:%d", Host(p.Index), 8000+w.moves)
	}
}

// setDelays sets the latency of every link.
func (w *World) setDelays() {
	for _, a := range w.Machines {
		for _, b := range w.Machines {
			if a == b {
				continue
			}
			var mu sync.Mutex
			random := draw.Source(w.Plan.Seed, "link "+Host(a.Index)+Host(b.Index))
			w.Net.Delay(Host(a.Index), Host(b.Index), func() time.Duration {
				mu.Lock()
				defer mu.Unlock()
				delay, stalls := w.Plan.Links.Draw(random)
				delay *= time.Duration(max(a.Slowdown.Load(), b.Slowdown.Load(), 1))
				if stalls && delay > w.Plan.ElectionTimeout/4 {
					w.Disturb(delay)
				}
				return delay + time.Duration(max(a.Lag.Load(), b.Lag.Load()))
			})
		}
	}
}

// LinksTo returns all links to a machine.
func (w *World) LinksTo(target int) (ways []Link) {
	for i := range w.Machines {
		if i != target {
			ways = append(ways, Link{i, target})
		}
	}
	return ways
}

// LinksFrom returns all links from a machine.
func (w *World) LinksFrom(source int) []Link {
	ways := w.LinksTo(source)
	for i, way := range ways {
		ways[i] = Link{way.To, way.From}
	}
	return ways
}

// AfterFault calls do when a fault ends, at the latest when all faults end.
func (w *World) AfterFault(d time.Duration, do func()) {
	w.Faults.Go(func() {
		Sleep(w.FaultsDone, d)
		do()
	})
}

// CutFor cuts links for the duration of a fault.
func (w *World) CutFor(f plan.Fault, ways []Link) {
	if len(ways) == 0 {
		return
	}
	w.Stats.CountFault(f.Kind)
	w.Cut(ways, 1)
	w.AfterFault(f.For, func() { w.Cut(ways, -1) })
}

// Cut changes the number of faults that cut each link.
func (w *World) Cut(ways []Link, by int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, c := range ways {
		w.cutCounts[c] += by
		switch from, to := Host(c.From), Host(c.To); {
		case by > 0 && w.cutCounts[c] == 1:
			w.Net.CutOneWay(from, to)
		case w.cutCounts[c] == 0:
			w.Net.HealOneWay(from, to)
		}
	}
}

// impairment is one kind of fault on one link. It lasts until the last of several overlapping faults ends.
type impairment struct {
	kind plan.Kind
	way  Link
}

// ImpairFor counts links as broken for the duration of a fault. set begins and ends the fault of one.
func (w *World) ImpairFor(f plan.Fault, ways []Link, set func(from, to string, on bool)) {
	w.LogEvent("impaired links: %v", ways)
	impair := func(by int) {
		for _, way := range ways {
			w.mu.Lock()
			w.impaired[way] += by
			w.impairedBy[impairment{f.Kind, way}] += by
			remaining := w.impairedBy[impairment{f.Kind, way}]
			w.mu.Unlock()
			if by > 0 || remaining == 0 {
				set(Host(way.From), Host(way.To), by > 0)
			}
		}
	}
	impair(1)
	w.AfterFault(f.For, func() { impair(-1) })
}

// Impair changes the number of faults that make each link useless, and leaves the network as it is.
func (w *World) Impair(ways []Link, by int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, way := range ways {
		w.impaired[way] += by
	}
}

// IsCutOff reports whether nothing passes between two machines, in either direction.
func (w *World) IsCutOff(a, b int) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.cutCounts[Link{a, b}] > 0 && w.cutCounts[Link{b, a}] > 0
}

// LinkFaults counts the faults of the links between two machines, in both directions.
func (w *World) LinkFaults(a, b int) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	there, back := Link{a, b}, Link{b, a}
	return w.cutCounts[there] + w.cutCounts[back] + w.impaired[there] + w.impaired[back]
}

// LargeValues is the progress of the workload.
type LargeValues struct {
	// Offered counts the bytes of all calls so far.
	Offered atomic.Int64
	// Deleted is set once the deletion of the values was sent.
	Deleted bool
	// Freed is set once that deletion was acknowledged.
	Freed atomic.Bool
}

// BacklogTime returns how long the links may need for all large values so far: as entries, and again as a snapshot.
func (w *World) BacklogTime() time.Duration {
	return 2 * w.Plan.TransferTime(StateOf[LargeValues](w).Offered.Load())
}

// linkTraffic holds the bytes that each machine had sent and received at the last observation.
type linkTraffic [plan.MachinesMax]int64

// linksAreBusy reports whether a link has been half full since the last call, which was some time ago.
func (w *World) linksAreBusy(elapsed time.Duration) (busy bool) {
	last := StateOf[linkTraffic](w)
	for i, rate := range plan.SettingOf[plan.Bandwidths](w.Plan, "bandwidth") {
		sent, received := w.Net.Traffic(Host(i))
		busy = busy || rate > 0 && float64(sent+received-last[i]) > elapsed.Seconds()*float64(rate*plan.Mbit)/2
		last[i] = sent + received
	}
	return busy
}
