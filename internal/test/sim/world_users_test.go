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
