package engine

import (
	"strconv"
	"strings"

	"github.com/quorate/quorate/internal/acl"
)

// A call in another database than 0 has the number after its name wherever it is encoded: between processes, in a
// transaction, in a fingerprint and in the path of a URL.
//
//	PUT@3
//
// No operation can have such a name. So a release without databases refuses the call, and never runs it in database 0.

// Databases is a set of tables, of which each call selects one by its number. Package multidb has the only such set.
type Databases interface {
	// Tables returns the name of each table.
	Tables() []string
	// Check returns an error if a cluster level allows only database 0.
	Check(level int) error
	// Followed returns the other tables that a user, who may be nil, follows with a step of the watch of a table.
	Followed(table string, step Step, user *acl.User) []string
}

// NameSuffixMax bounds what QualifiedName adds to a name.
const NameSuffixMax = len("@-9223372036854775808")

// QualifiedName returns the name of an operation in a database.
func QualifiedName(name string, database int) string {
	if database == 0 {
		return name
	}
	return name + "@" + strconv.Itoa(database)
}

// SplitName is the inverse of QualifiedName. It returns a name without a valid number unchanged.
func SplitName(qualified string) (name string, database int) {
	name, number, found := strings.Cut(qualified, "@")
	if !found {
		return qualified, 0
	}
	database, err := strconv.Atoi(number)
	if err != nil || database < 1 || database >= acl.Databases || strconv.Itoa(database) != number {
		return qualified, 0
	}
	return name, database
}
