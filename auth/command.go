package auth

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/base/inner"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/callargs"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/values"
)

var errNoNode = invalid("this server cannot manage users: its auth.Users has no node")

// Command runs the Redis ACL command for the user of ctx. All subcommands but the first three need +@admin.
//
//	WHOAMI                     the name of that user
//	GENPASS [bits]             a random password
//	CAT [category]             the categories, or the operations in one
//	USERS                      the names of all users
//	LIST                       all users with their rules
//	GETUSER name               one user as a map, or none
//	SETUSER name rule…         creates or changes a user; true
//	DELUSER name…              the number of deleted users
//	DRYRUN name operation arg… see DryRun
//	AUDIT                      the newest 1,000 events, and those of package lease; see Event
func (u *Users) Command(ctx context.Context, args ...string) (quorate.Value, error) {
	if len(args) == 0 {
		return quorate.Value{}, errUsage
	}
	result, err := u.command(ctx, strings.ToUpper(args[0]), args[1:])
	if err != nil || result == nil {
		return quorate.Value{}, err
	}
	return values.Of(result)
}

var errUsage = invalid("use WHOAMI, GENPASS, CAT, USERS, LIST, AUDIT, GETUSER name, SETUSER name rule…, DELUSER name… or DRYRUN name operation…")

func (u *Users) command(ctx context.Context, name string, args []string) (any, error) {
	switch {
	case name == "WHOAMI" && len(args) == 0:
		return acl.OriginOf(ctx).Login.User(), nil
	case name == "GENPASS" && len(args) <= 1:
		return generate(args)
	case u.node == nil:
		return nil, errNoNode
	case name == "CAT" && len(args) <= 1:
		return u.listCategory(args)
	}
	if err := u.checkAdminNow(ctx); err != nil {
		return nil, err
	}
	switch users := u.list(); {
	case name == "USERS" && len(args) == 0:
		return users.Names(), nil
	case name == "LIST" && len(args) == 0:
		lines := users.Names()
		for i, name := range lines {
			lines[i] = "user " + name + " " + users.Named(name).Rules()
		}
		return lines, nil
	case name == "GETUSER" && len(args) == 1:
		return describe(users.Named(args[0])), nil
	case name == "SETUSER" && len(args) > 0:
		return true, u.setUser(ctx, args[0], args[1:])
	case name == "DELUSER" && len(args) > 0:
		return u.deleteUsers(ctx, args)
	case name == "DRYRUN" && len(args) > 1:
		return u.dryRunText(ctx, args[0], args[1], args[2:])
	case name == "AUDIT" && len(args) == 0:
		return u.events(ctx)
	}
	return nil, errUsage
}

func generate(args []string) (string, error) {
	if len(args) == 0 {
		return NewPassword(), nil
	}
	bits, err := strconv.Atoi(args[0])
	if err != nil || bits < 1 || bits > 4096 {
		return "", invalid("ACL GENPASS argument must be the number of bits for the output password, a positive number up to 4096")
	}
	return randomHex((bits + 7) / 8)[:(bits+3)/4], nil
}

func (u *Users) listCategory(args []string) ([]string, error) {
	all := u.categories()
	if len(args) == 0 {
		return slices.Sorted(maps.Keys(all)), nil
	}
	operations, ok := all[strings.ToLower(args[0])]
	if !ok {
		return nil, invalid("Unknown category '%.128s'", args[0])
	}
	slices.Sort(operations)
	return append([]string{}, slices.Compact(operations)...), nil
}

// describe returns the result of GETUSER.
func describe(user *acl.User) any {
	if user == nil {
		return nil
	}
	return struct {
		Flags, Passwords         []string
		Commands, Keys, Channels string
		Selectors                []string
		Rate, Bytes              int64
	}{
		user.Flags(), append([]string{}, user.Hashes...),
		user.OperationRules(), strings.Join(slices.Concat(user.Keys, user.Locks), " "), strings.Join(user.Channels, " "), []string{}, user.Rate, user.Bytes,
	}
}

func (u *Users) setUser(ctx context.Context, name string, typed []string) error {
	if err := acl.CheckName(name); err != nil {
		return invalid("%v", err)
	}
	if name == acl.Root {
		return invalid("root is the holder of the secret, and cannot be changed")
	}
	// Before the transaction, which must not wait for slow hashes.
	before := cmp.Or(u.list().Named(name), &acl.User{Name: name})
	trial, rules := before, []string(nil)
	for i, rule := range typed {
		resolved, err := u.resolve(rule, slices.Compact(slices.Sorted(slices.Values(slices.Concat(before.Hashes, trial.Hashes)))))
		if err == nil {
			trial, err = trial.With(resolved)
		}
		if err != nil {
			return invalid("rule %d: %v", i+1, err)
		}
		if ctx.Err() != nil {
			return errBusy
		}
		rules = append(rules, resolved...)
	}
	return u.change(ctx, func(state core.State, users *acl.List) (string, error) {
		if users.Named(name) == nil && len(users.Names()) >= acl.UsersMax {
			return "", quorate.Errorf(quorate.CodeTooLarge, "the limit of %d users is reached: delete a user first", acl.UsersMax)
		}
		current := cmp.Or(users.Named(name), &acl.User{Name: name})
		if !slices.Equal(current.Hashes, before.Hashes) && !slices.Equal(trial.Hashes, before.Hashes) {
			// A password could get two hashes, and survive the removal of one.
			return "", quorate.Errorf(quorate.CodeOverloaded, "another command has changed the passwords of %s concurrently; try again", name)
		}
		user, err := current.With(rules)
		if err != nil {
			return "", invalid("%v", err)
		}
		state.Set(acl.Key(name), []byte(user.StoredRules()))
		note := ""
		if !slices.Equal(current.Hashes, user.Hashes) {
			note = " (passwords changed)"
		}
		user.Hashes = nil
		return "set user " + name + " " + user.Rules() + note, nil
	})
}

func (u *Users) deleteUsers(ctx context.Context, names []string) (int, error) {
	var deleted []string
	err := u.change(ctx, func(state core.State, users *acl.List) (string, error) {
		deleted = nil
		for _, name := range names {
			if name == acl.Default || name == acl.Root {
				return "", invalid("The '%s' user cannot be removed", name)
			}
			if users.Named(name) != nil && !slices.Contains(deleted, name) {
				state.Delete(acl.Key(name))
				deleted = append(deleted, name)
			}
		}
		return fmt.Sprintf("delete users %v", deleted), nil
	})
	return len(deleted), err
}

// errDryRun undoes the writes of a dry run.
var errDryRun = errors.New("dry run")

// DryRun runs a call with the rights of a user and undoes it. It returns "OK", or which right is missing.
// The user of ctx needs +@admin.
func (u innerUsers) DryRun(ctx context.Context, name string, call quorate.Call) (string, error) {
	if u.node == nil {
		return "", errNoNode
	}
	if err := u.checkAdminNow(ctx); err != nil {
		return "", err
	}
	user := u.list().Named(name)
	if user == nil {
		return "", invalid("User '%.64s' not found", name)
	}
	if _, err := bridge.Check(u.node.Service(), call); err != nil {
		return "", err
	}
	var failed error
	err := u.node.Update(quorate.WithCaller(asProcess(ctx), acl.Login(name).Caller()), func(tx *quorate.Tx) error {
		bridge.WithRights(&tx.View, user, func() { _, failed = bridge.CallInTx(tx, call) })
		return errDryRun
	})
	switch {
	case !errors.Is(err, errDryRun):
		return "", err
	case quorate.CodeOf(failed) == quorate.CodeForbidden:
		return failed.Error(), nil
	}
	return "OK", nil
}

func (u *Users) dryRunText(ctx context.Context, name, operation string, words []string) (string, error) {
	op, ok := bridge.Lookup(u.node.Service(), &quorate.Call{Name: strings.ToUpper(operation)})
	if !ok {
		return "", invalid("there is no operation %.64q", operation)
	}
	var text [][]byte
	for _, word := range words {
		text = append(text, []byte(word))
	}
	args, err := callargs.FromText(op, text)
	if err != nil {
		return "", err
	}
	return inner.Of(u).DryRun(ctx, name, bridge.NewCall(op.Name(), args))
}
