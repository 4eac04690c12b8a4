package acl

import (
	"slices"
	"strings"
)

// Category is a set of operations. Each operation is in one of Read, Write and Admin.
type Category string

// Categories, as rules name them.
const (
	All   Category = "@all"
	Read  Category = "@read"
	Write Category = "@write"
	Admin Category = "@admin" // users, members, backups and other clients
	Rows  Category = "@rows"  // it has no operations: see MayReadRows
)

// CategoryOf returns the category of a command or query.
func CategoryOf(writes bool) Category {
	if writes {
		return Write
	}
	return Read
}

// User is a user and its rights. It is immutable.
type User struct {
	Name string
	// On is true if the user can log in, and NoPass if any password is accepted.
	On, NoPass bool
	Hashes     []string
	// Operations, Keys and Channels are rules, such as +@read, %R~user:* and &news. Of the first kind, the
	// last one that matches decides.
	Operations, Keys, Channels []string
	// Locks are rules such as lock=jobs:*. If there are any, they alone decide which locks the user may use.
	Locks []string
	// Rate bounds the calls per second through one node, and Bytes the size of the rows that the user may
	// write. 0 is no limit.
	Rate, Bytes int64

	// Readable and Writable are the keys of the state that follow from Keys and Locks.
	Readable, Writable Ranges
	// Unrestricted is true if the user may use all operations, keys, channels and locks.
	Unrestricted bool
}

// May reports whether the user may call an operation, whose name can be in either case.
func (u *User) May(operation string, category Category) bool {
	for _, rule := range slices.Backward(u.Operations) {
		if name := rule[1:]; name == string(category) || name == string(All) || strings.EqualFold(name, operation) {
			return rule[0] == '+'
		}
	}
	return false
}

// IsAdmin reports whether the user has the category Admin.
func (u *User) IsAdmin() bool { return u.May("", Admin) }

// MayReadRows reports whether the user may read the rows of tables as they are stored, which may be more than operations show. The
// rule +@all does not give that to a user who is no administrator: such users are older than the category.
func (u *User) MayReadRows() bool {
	return u.IsAdmin() || slices.Contains(u.Operations, "+"+string(Rows))
}

// MayUseChannel reports whether the user may send and receive the messages of a channel.
func (u *User) MayUseChannel(channel string) bool {
	return slices.ContainsFunc(u.Channels, func(rule string) bool { return matches(rule[1:], channel) })
}

// matches reports whether a name equals a pattern, or begins with the part before its final *.
func matches(pattern, name string) bool {
	prefix, isPrefix := strings.CutSuffix(pattern, "*")
	return name == prefix || isPrefix && strings.HasPrefix(name, prefix)
}
