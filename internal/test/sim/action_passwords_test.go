package sim_test

// The operator follows docs/operate/security.md: add the new password, update the clients, and remove the old password.
var _ = register(feature{
	name: "password-rotation", class: classAction,
	inject: func(a *actor, f fault, _ *machine) {
		state := stateOf[passwords](a.simulation)
		if state.rotating.Swap(true) {
			return
		}
		defer state.rotating.Store(false)
		old := state.generation.Load()
		if a.setUser(">"+passwordOf(old+1)) != nil {
			return
		}
		state.generation.Add(1)
		a.wait(f.For / 4)
		state.removed.Store(int64(a.now()))
		if a.setUser("<"+passwordOf(old)) == nil {
			a.logEvent("password %d is removed", old)
			a.activate()
		}
	},
})
