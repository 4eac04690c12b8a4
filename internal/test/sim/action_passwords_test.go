package sim_test

// The operator follows docs/operate/security.md: add the new password, update the clients, and remove the old password.
var _ = Register(Feature{
	Name: "password-rotation", Class: ClassAction,
	Inject: func(a *Actor, f Fault, _ *Machine) {
		state := StateOf[Passwords](a.World)
		if state.Rotating.Swap(true) {
			return
		}
		defer state.Rotating.Store(false)
		old := state.Generation.Load()
		if a.SetUser(">"+PasswordOf(old+1)) != nil {
			return
		}
		state.Generation.Add(1)
		a.Wait(f.For / 4)
		state.Removed.Store(int64(a.Now()))
		if a.SetUser("<"+PasswordOf(old)) == nil {
			a.LogEvent("password %d is removed", old)
			a.Activate()
		}
	},
})
