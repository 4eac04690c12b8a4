package acl

import (
	"slices"
	"strings"
)

const (
	// LockTable is the table by which a service is known to include package lease.
	LockTable = "lease.locks"

	lockRule = "lock="
)

// lockRanges are the tables of package lease, except lease.entries. Its operations check the rules for locks before they
// use these tables.
var lockRanges = []Range{{"lease.", "lease.entries\x00"}, {"lease.entries\x01", prefixEnd("lease.")}}

// LockPattern returns the pattern of a rule such as lock=jobs:*.
func LockPattern(rule string) (pattern string, ok bool) {
	if len(rule) < len(lockRule) || !strings.EqualFold(rule[:len(lockRule)], lockRule) {
		return "", false
	}
	return rule[len(lockRule):], true
}

// HasLockRules reports whether the user is limited to some locks and to its own sessions. A nil user has all rights.
func (u *User) HasLockRules() bool { return u != nil && len(u.Locks) > 0 }

// MayUseLock reports whether the rules for locks allow a name. The user may be nil.
func (u *User) MayUseLock(name string) bool {
	return !u.HasLockRules() || slices.ContainsFunc(u.Locks, func(rule string) bool { return matches(rule[len(lockRule):], name) })
}
