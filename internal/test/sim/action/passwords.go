package action

import (
	"github.com/quorate/quorate/internal/test/sim/feature"
	"github.com/quorate/quorate/internal/test/sim/plan"
	"github.com/quorate/quorate/internal/test/sim/world"
)

// The operator follows docs/operate/security.md: add the new password, update the clients, and remove the old password.
var _ = feature.Register(feature.Feature{
	Name: "password-rotation", Class: feature.ClassAction,
	Inject: func(a *feature.Actor, f plan.Fault, _ *world.Machine) {
		state := world.StateOf[world.Passwords](a.World)
		if state.Rotating.Swap(true) {
			return
		}
		defer state.Rotating.Store(false)
		old := state.Generation.Load()
		if a.SetUser(">"+world.PasswordOf(old+1)) != nil {
			return
		}
		state.Generation.Add(1)
		a.Wait(f.For / 4)
		state.Removed.Store(int64(a.Now()))
		if a.SetUser("<"+world.PasswordOf(old)) == nil {
			a.LogEvent("password %d is removed", old)
			a.Activate()
		}
	},
})
