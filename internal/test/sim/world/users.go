package world

import (
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"

	"github.com/quorate/quorate/auth"
	"github.com/quorate/quorate/internal/test/sim/draw"
	"github.com/quorate/quorate/internal/test/sim/plan"
	"github.com/quorate/quorate/node"
)

const appUser = "app"

// adminPassword is the password of the default user. It looks generated, so that a login needs no slow hash.
var adminPassword = strings.Repeat("5a", 32)

// Passwords is the state of the password of appUser.
type Passwords struct {
	// Generation is the number of the password with which programs log in.
	Generation atomic.Int64
	Rotating   atomic.Bool
	// Removed is when the operator last tried to remove an old password.
	Removed atomic.Int64
}

// PasswordOf returns the password of the programs after a number of rotations.
func PasswordOf(generation int64) string { return fmt.Sprintf("%x", draw.Bytes(int(generation), 32)) }

// Login returns the current credentials of all programs.
func (w *World) Login() (user, password string) {
	return appUser, PasswordOf(StateOf[Passwords](w).Generation.Load())
}

// SetUser applies ACL rules to the user of the programs.
func (w *World) SetUser(rules ...string) error {
	return w.OnNode(func(n *node.Node) error {
		_, err := auth.New(n, auth.Config{Log: slog.New(slog.DiscardHandler)}).Command(w.Ctx, append([]string{"SETUSER", appUser}, rules...)...)
		return err
	})
}

// CreateUser gives appUser its rights, its limit and its current password.
func (w *World) CreateUser() {
	_, password := w.Login()
	rules := []string{"on", "resetpass", ">" + password, "+@all", "~*", "&*"}
	if rate := plan.SettingOf[int](w.Plan, "rate-limit"); rate > 0 {
		rules = append(rules, fmt.Sprintf("rate=%d/s", rate))
	}
	if w.Plan.Has("lock-rights") {
		rules = append(rules, "lock=job*")
	}
	w.Insist("create a user", func() error { return w.SetUser(rules...) })
}
