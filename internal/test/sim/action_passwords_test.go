package sim_test

import (
	"fmt"
	"strings"
	"sync/atomic"

	"github.com/quorate/quorate/auth"
	"github.com/quorate/quorate/node"
)

const appUser = "app"

// adminPassword is the password of the default user. It looks generated, so that a login needs no slow hash.
var adminPassword = strings.Repeat("5a", 32)

// passwords is the state of the password of appUser.
type passwords struct {
	// generation is the number of the password with which programs log in.
	generation atomic.Int64
	rotating   atomic.Bool
	// removed is when the operator last tried to remove an old password.
	removed atomic.Int64
}

func passwordOf(generation int64) string { return fmt.Sprintf("%x", randomBytes(int(generation), 32)) }

// login returns the current credentials of all programs.
func (w *simulation) login() (user, password string) {
	return appUser, passwordOf(stateOf[passwords](w).generation.Load())
}

func (w *simulation) setUser(rules ...string) error {
	return w.onNode(func(n *node.Node) error {
		_, err := auth.New(n, auth.Config{}).Command(w.ctx, append([]string{"SETUSER", appUser}, rules...)...)
		return err
	})
}

// createUser gives appUser its rights, its limit and its current password.
func (w *simulation) createUser() {
	_, password := w.login()
	rules := []string{"on", "resetpass", ">" + password, "+@all", "~*"}
	if rate := settingOf[int](w.plan, "rate-limit"); rate > 0 {
		rules = append(rules, fmt.Sprintf("rate=%d/s", rate))
	}
	if w.plan.has("lock-rights") {
		rules = append(rules, "lock=job*")
	}
	w.insist("create a user", func() error { return w.setUser(rules...) })
}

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
