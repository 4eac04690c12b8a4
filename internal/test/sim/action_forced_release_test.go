package sim_test

import (
	"time"

	"github.com/quorate/quorate"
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

var revokedCheck = newCheck(check[revokedHold]{
	name: "lock-revoked", promise: 5, rule: "a holder learns within its TTL that it has lost its lock",
	holds: func(e revokedHold) bool { return e.Used <= e.TTL }, sound: revokedHold{Used: 1, TTL: 2}, broken: revokedHold{Used: 3, TTL: 2},
})

// The operator breaks or releases the lock of a live holder, or closes its session.
var _ = register(feature{
	name: "forced-release", class: classAction, needs: "locks",
	inject: func(a *actor, _ fault, _ *machine) {
		state := stateOf[contenders](a.simulation)
		c, hold, claim := state.revokeAny()
		for c == nil && a.wait(time.Second) {
			c, hold, claim = state.revokeAny()
		}
		if c == nil {
			return
		}
		id := c.session.ID()
		command := pick[any](a.random, lease.Break{Name: c.lock, Token: hold.Token()}, lease.Release{Name: c.lock, Session: id, Claim: claim}, lease.Close{Session: id})
		if _, closes := command.(lease.Close); closes {
			c.closed.Store(true)
		}
		call, err := service.Call(command)
		if err != nil {
			panic(err) // a mistake of the simulator
		}
		if reply := a.program().client.Execute(a.quit, []quorate.Call{call})[0]; reply.Err != nil || reply.Value.Equal(values.Bool(false)) {
			return
		}
		a.activate()
		a.logEvent("the operator has sent %T%+v", command, command)
		ttl := settingOf[holdersPlan](a.plan, "locks").TTL
		for since := a.now(); a.wait(time.Second) && hold.Context().Err() == nil; {
			revokedCheck.on(a.simulation, revokedHold{id, c.closed.Load(), min(a.now()-since, a.observed().calm()), ttl})
		}
	},
})
