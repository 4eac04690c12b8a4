package auth

import (
	"slices"
	"strings"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
)

// Names of Redis that are no operations. A rule may allow the first kind, which changes nothing.
const (
	alwaysAllowed = "@connection @transaction asking auth client cluster command discard echo exec hello info multi once ping quit " +
		"readonly readwrite reset role select stale time txn unwatch wait"
	adminOnly = "acl config debug"
)

func invalid(format string, args ...any) error {
	return quorate.Errorf(quorate.CodeInvalid, format, args...)
}

// resolve returns a rule as package acl takes it: with a hash for a password, and operations for an alias.
// A password among hashes keeps its hash, so that its sessions go on.
func (u *Users) resolve(rule string, hashes []string) ([]string, error) {
	if rule == "" {
		return nil, nil
	}
	if _, ok := acl.LockPattern(rule); ok && !slices.Contains(core.RowTables(bridge.Service(u.node.Service())), acl.LockTable) {
		return nil, invalid("the service has no locks: it does not include package lease")
	}
	switch sign, name := rule[:1], rule[1:]; sign {
	case ">", "<":
		sign = map[string]string{">": "#", "<": "!"}[sign]
		if i := slices.IndexFunc(hashes, func(hash string) bool { return matches(hash, name) }); i >= 0 {
			return []string{sign + hashes[i]}, nil
		}
		return []string{sign + newHash(name)}, nil
	case "+", "-":
		return u.resolveOperation(sign, strings.ToLower(name))
	case "~", "%":
		access, pattern, _ := strings.Cut(rule, "~")
		if rules := u.tableRules(access, pattern); len(rules) > 0 {
			return rules, nil
		}
		if table, ok := acl.TableOf(pattern); ok && !bridge.Service(u.node.Service()).HasTable(table) {
			return nil, invalid("the service has no such table; if a new release adds it, send the rule to a node that runs that release")
		} else if !ok && pattern != "*" && !bridge.Service(u.node.Service()).HasTable(acl.KeyTable) {
			return nil, invalid("the service has tables instead of keys: write ~table(NAME)")
		}
	}
	return []string{rule}, nil
}

// tableRules returns a rule for each table that a pattern such as table(lease.*) matches now.
func (u *Users) tableRules(access, pattern string) (rules []string) {
	name, isTable := acl.TableOf(pattern)
	prefix, isPrefix := strings.CutSuffix(name, "*")
	if !isTable || !isPrefix {
		return nil
	}
	for _, table := range core.RowTables(bridge.Service(u.node.Service())) {
		if strings.HasPrefix(table, prefix) {
			rules = append(rules, access+"~table("+table+")")
		}
	}
	return rules
}

func (u *Users) resolveOperation(sign, name string) (rules []string, err error) {
	if slices.Contains(baseCategories, name) {
		return []string{sign + name}, nil
	}
	op, ok := bridge.Lookup(u.node.Service(), &quorate.Call{Name: strings.ToUpper(name)})
	// An operation of the service named MOVE hides the Redis command, and so its alias.
	if operations, isAlias := u.config.Aliases[name]; isAlias && (name != "move" || !ok) {
		for _, operation := range operations {
			rules = append(rules, sign+operation)
		}
		return rules, nil
	}
	command, _, _ := strings.Cut(name, "|")
	switch free := slices.Contains(strings.Fields(alwaysAllowed), command); {
	case ok && !bridge.Operation(op).Info().Container:
		return []string{sign + name}, nil
	case free && sign == "+":
		return nil, nil
	case free:
		return nil, invalid("every user may use %s", command)
	case slices.Contains(strings.Fields(adminOnly), command):
		return nil, invalid("write %s@admin for %s", sign, command)
	}
	return nil, invalid("unknown command or category: ACL CAT lists them")
}

// baseCategories are stored as they are, and so include the operations of later releases.
var baseCategories = []string{string(acl.All), string(acl.Read), string(acl.Write), string(acl.Admin), string(acl.Rows)}

// categories returns the operations in each category, whose name has no @ here.
func (u *Users) categories() map[string][]string {
	all := map[string][]string{"read": nil, "write": nil, "admin": nil, "rows": nil}
	for _, op := range u.node.Service().Operations() {
		if category := string(acl.CategoryOf(op.Writes()))[1:]; !bridge.Operation(&op).Info().Container {
			all[category] = append(all[category], strings.ToLower(op.Name()))
		}
	}
	for name, operations := range u.config.Aliases {
		if category, ok := strings.CutPrefix(name, "@"); ok {
			all[category] = append(all[category], operations...)
		}
	}
	return all
}
