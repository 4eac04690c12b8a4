package backupfile

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/bridge"
)

// userRules is the users in exported rows. It has the rules of each name, as ACL LIST shows them:
//
//	{"ann":"on #2bb8…a25b ~user:* resetchannels -@all +@read"}
type userRules map[string]string

// usersOf returns the users of a state with their stored rules, also those that this release does not know.
func usersOf(view *quorate.View) userRules {
	users, prefix := make(userRules), acl.Key("")
	for key, rules := range bridge.Handle(view).State().Scan(prefix, acl.Key("\xff")) {
		users[string(key[len(prefix):])] = string(rules)
	}
	return users
}

// check returns an error for users that ACL SETUSER would refuse.
func (u userRules) check() error {
	if len(u) > acl.UsersMax {
		return fmt.Errorf("%d users are over the limit of %d", len(u), acl.UsersMax)
	}
	for _, name := range slices.Sorted(maps.Keys(u)) {
		if err := checkUser(name, strings.Fields(u[name])); err != nil {
			return fmt.Errorf("user %.64q: %w", name, err)
		}
	}
	return nil
}

func checkUser(name string, rules []string) error {
	switch {
	case name == acl.Root:
		return errors.New("root is the holder of the secret, and cannot be changed")
	case slices.ContainsFunc(rules, func(rule string) bool { return rule[0] == '>' }):
		return errors.New("rows must contain password hashes, not passwords: set a new password with ACL SETUSER after the restore")
	}
	if err := acl.CheckName(name); err != nil {
		return err
	}
	_, err := acl.User{Name: name}.With(rules)
	return err
}

// store adds the users to a state.
func (u userRules) store(tx *quorate.Tx) {
	state, _ := bridge.StateOf(tx)
	for _, name := range slices.Sorted(maps.Keys(u)) {
		state.Set(acl.Key(name), []byte(strings.Join(strings.Fields(u[name]), " ")))
	}
}
