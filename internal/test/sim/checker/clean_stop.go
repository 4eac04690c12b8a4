package checker

import (
	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/sim/feature"
	"github.com/quorate/quorate/internal/test/sim/world"
	"github.com/quorate/quorate/lease"
)

var _ = feature.Register(feature.Feature{Name: "clean-stop", Class: feature.ClassChecker, Verify: func(a *feature.Actor) {
	for _, byRelease := range []bool{true, false} {
		a.Insist("pass a lock on under a context that has ended", func() error { return stopCleanly(a, byRelease) })
	}
}})

// stopCleanly takes a lock, and gives it up as a deferred Release or Close does after a signal. It returns nil if the lock is then free.
func stopCleanly(a *feature.Actor, byRelease bool) error {
	on, name := a.Program().Client, "job/"+string(a.NewID())
	session, err := lease.Keep(a.Ctx, on, 0)
	if err != nil {
		return err
	}
	defer session.Close(a.Ctx)
	hold, err := session.TryLock(a.Ctx, name)
	if err != nil {
		return err
	}
	if byRelease {
		err = hold.Release(world.Canceled())
	} else {
		err = session.Close(world.Canceled())
	}
	if err != nil {
		return err
	}
	roster, err := quorate.Ask(a.Ctx, on, lease.Holders{Name: name})
	if err == nil && len(roster.Holders) > 0 {
		return lease.ErrHeld
	}
	return err
}
