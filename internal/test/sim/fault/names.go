package fault

import (
	"context"
	"net"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/client"
	"github.com/quorate/quorate/internal/test/sim/draw"
	"github.com/quorate/quorate/internal/test/sim/feature"
	"github.com/quorate/quorate/internal/test/sim/plan"
	"github.com/quorate/quorate/internal/test/sim/world"
	"github.com/quorate/quorate/kv"
)

// The name servers are slow, silent or refuse all questions. Open connections would hide that, so the target dies or
// loses its connections. The check commits requires that the others serve.
var _ = feature.Register(feature.Feature{
	Name: "name-servers", Class: feature.ClassFault, Needs: "host-names", NodesMin: 2,
	Inject: func(a *feature.Actor, f plan.Fault, target *world.Machine) {
		names := world.StateOf[world.NameService](a.World)
		outage := draw.Pick(a.Random,
			world.NameOutage{Delay: draw.Between(a.Random, 100*time.Millisecond, 5*time.Second)},
			world.NameOutage{Delay: 5 * time.Second}, // the first of two servers is silent
			world.NameOutage{Delay: 10 * time.Second, Fails: true},
			world.NameOutage{Delay: time.Millisecond, Fails: true},
		)
		if !names.Outage.CompareAndSwap(nil, &outage) {
			return
		}
		defer names.Outage.Store(nil)
		a.Activate()
		a.LogEvent("the name servers fail: %+v", outage)
		a.Disturb(0)
		f.Kind = draw.Pick(a.Random, plan.Kill, plan.Crash, plan.Reset)
		inject(a.World, f, target, a.Random)
		a.Wait(f.For)
	},
})

// hiddenAddress is a call of a new client to a name whose last address alone is alive.
type hiddenAddress struct {
	Dead  int32
	Tried bool
}

var addressesCheck = feature.NewCheck(feature.Check[hiddenAddress]{
	Name: "addresses", Promise: 8, Rule: "a dead address of a name does not hide the next one",
	Holds: func(e hiddenAddress) bool { return e.Tried }, Sound: hiddenAddress{1, true}, Broken: hiddenAddress{Dead: 1},
})

// Each name has the addresses of machines that are switched off, before the right one.
var _ = feature.Register(feature.Feature{
	Name: "dead-addresses", Class: feature.ClassFault, Needs: "host-names",
	Inject: func(a *feature.Actor, f plan.Fault, target *world.Machine) {
		names, dead := world.StateOf[world.NameService](a.World), 1+a.Random.Int32N(3)
		if !names.DeadAddresses.CompareAndSwap(0, dead) {
			return
		}
		defer names.DeadAddresses.Store(0)
		a.Activate()
		a.LogEvent("each name has %d dead addresses", dead)
		a.Disturb(0)
		for _, way := range a.LinksFrom(target.Index) {
			a.Net.Break(world.Host(way.From), world.Host(way.To))
		}
		if names.Outage.Load() == nil {
			addressesCheck.On(a.World, hiddenAddress{dead, triesLiveAddress(a, target)})
		}
		a.Wait(f.For)
	},
})

// triesLiveAddress reports whether a new client gets as far as the live address of a name. Whether a node serves there
// depends on other faults.
func triesLiveAddress(a *feature.Actor, target *world.Machine) bool {
	ctx, cancel := context.WithTimeout(a.Ctx, 8*time.Second) // another fault may begin, and delay the lookup
	defer cancel()
	var tried atomic.Bool
	connect := func(context.Context, string) (net.Conn, error) {
		tried.Store(true)
		cancel()
		return nil, syscall.ECONNREFUSED
	}
	a.WithNamedClient(world.RESPAddr(target.Index), connect, func(c *client.Client) { quorate.Ask(ctx, c, kv.Get{Key: "any"}) })
	return tried.Load() || a.Ctx.Err() != nil || world.StateOf[world.NameService](a.World).Outage.Load() != nil
}
