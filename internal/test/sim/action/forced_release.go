package action

import (
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/sim/draw"
	"github.com/quorate/quorate/internal/test/sim/feature"
	"github.com/quorate/quorate/internal/test/sim/plan"
	"github.com/quorate/quorate/internal/test/sim/service"
	"github.com/quorate/quorate/internal/test/sim/workload"
	"github.com/quorate/quorate/internal/test/sim/world"
	"github.com/quorate/quorate/lease"
	"github.com/quorate/quorate/values"
)

// revokedHold is a hold that an operator has released.
type revokedHold struct {
	Session lease.ID
	// Closed means that the operator has closed the whole session.
	Closed bool
	// Used is for how long the holder has kept using the lock in a calm cluster.
	Used, TTL time.Duration
}

var revokedCheck = feature.NewCheck(feature.Check[revokedHold]{
	Name: "lock-revoked", Promise: 5, Rule: "a holder learns within its TTL that it has lost its lock",
	Holds: func(e revokedHold) bool { return e.Used <= e.TTL }, Sound: revokedHold{Used: 1, TTL: 2}, Broken: revokedHold{Used: 3, TTL: 2},
})

// The operator breaks or releases the lock of a live holder, or closes its session.
var _ = feature.Register(feature.Feature{
	Name: "forced-release", Class: feature.ClassAction, Needs: "locks",
	Inject: func(a *feature.Actor, _ plan.Fault, _ *world.Machine) {
		state := world.StateOf[workload.Contenders](a.World)
		c, hold, claim := state.RevokeAny()
		for c == nil && a.Wait(time.Second) {
			c, hold, claim = state.RevokeAny()
		}
		if c == nil {
			return
		}
		id := c.Session.ID()
		command := draw.Pick[any](a.Random, lease.Break{Name: c.Lock, Token: hold.Token()}, lease.Release{Name: c.Lock, Session: id, Claim: claim}, lease.Close{Session: id})
		if _, closes := command.(lease.Close); closes {
			c.Closed.Store(true)
		}
		call, err := service.Newer.Call(command)
		if err != nil {
			panic(err) // a mistake of the simulator
		}
		if reply := a.Program().Client.Execute(a.Quit, []quorate.Call{call})[0]; reply.Err != nil || reply.Value.Equal(values.Bool(false)) {
			return
		}
		a.Activate()
		a.LogEvent("the operator has sent %T%+v", command, command)
		ttl := plan.SettingOf[workload.HoldersPlan](a.Plan, "locks").TTL
		for since := a.Now(); a.Wait(time.Second) && hold.Context().Err() == nil; {
			revokedCheck.On(a.World, revokedHold{id, c.Closed.Load(), min(a.Now()-since, a.Observed().Calm()), ttl})
		}
	},
})
