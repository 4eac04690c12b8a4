package acl

import (
	"bytes"
	"strconv"
)

// Databases is the number of databases of package kv. Each is a table: KeyTable, then kv.1 to kv.15. Patterns of keys
// refer to database 0 only, so a user needs ~* or a rule such as ~table(kv.1) for another one.
const Databases = 16

var keyTables = func() (names [Databases]string) {
	names[0] = KeyTable
	for database := 1; database < Databases; database++ {
		names[database] = KeyTable + "." + strconv.Itoa(database)
	}
	return names
}()

// KeyTableOf returns the name of the table of a database.
func KeyTableOf(database int) string { return keyTables[database] }

// StateKey returns the key in the state for a key of a database.
func StateKey(database int, key string) []byte { return []byte(keyTables[database] + "\x00" + key) }

// CutStateKey is the inverse of StateKey. It returns false for a key of another table.
func CutStateKey(stateKey []byte) (database int, key []byte, ok bool) {
	if !bytes.HasPrefix(stateKey, []byte(KeyTable)) {
		return 0, nil, false
	}
	for database, name := range keyTables {
		if len(stateKey) > len(name) && stateKey[len(name)] == 0 && string(stateKey[:len(name)]) == name {
			return database, stateKey[len(name)+1:], true
		}
	}
	return 0, nil, false
}

// MayReadKeyIn reports whether the user may read a key of a database.
func (u *User) MayReadKeyIn(database int, key string) bool {
	return u.Unrestricted || u.Readable.Contain(StateKey(database, key))
}

// MayReadKey reports whether the user may read a key in at least one database.
func (u *User) MayReadKey(key string) bool {
	for database := range Databases {
		if u.MayReadKeyIn(database, key) {
			return true
		}
	}
	return false
}

// MayReadDatabase reports whether the user may read at least one key of a database.
func (u *User) MayReadDatabase(database int) bool {
	name := keyTables[database]
	return len(u.Readable.Within([]byte(name+"\x00"), []byte(name+"\x01"))) > 0
}
