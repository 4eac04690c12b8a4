// Package kv is the built-in service: strings and counters under keys. It keeps them in ordinary tables,
// as any other service does.
//
//	PUT      key value [ttl until nx xx keepttl]   the value             conflict if nx or xx fails
//	GETPUT   key value [ttl until nx xx keepttl]   the old value or none conflict if nx or xx fails
//	MPUT     [nx] key value …                      number of keys        conflict if nx fails
//	CAS      key value [expect]                    the value             conflict if expect differs
//
//	GET      key                                   the value             not_found if it is missing
//	MGET     key …                                 the values, none for missing keys
//	EXISTS   key …                                 number of existing keys
//	LENGTH   key                                   bytes of the text
//	RANGE    key start end                         a part of the text
//	TYPE     key                                   string, hash, list, set, zset, stream or none
//	VERSION  key                                   revision of the last write; 0 for a missing key
//
//	DELETE   key                                   whether it existed
//	MDELETE  key …                                 number of deleted keys
//	GETDEL   key                                   the deleted value     not_found if it is missing
//	FLUSH    [after]                               deletes all keys, in batches
//	DELETE_PREFIX prefix [dry_run after]           deletes the keys with a prefix, in batches
//
//	INC      key [value text]                      the new value; a missing key starts at 0
//	INCFLOAT key value                             the same with fractions
//	APPEND   key value                             the new length
//	SETRANGE key offset value                      the new length
//
//	EXPIRE   key ttl|until [nx xx gt lt]           whether the expiry was set
//	TTL      key                                   time to live          not_found if it is missing
//	PERSIST  key                                   whether it had an expiry
//	GETEX    key [ttl until persist]               the value             not_found if it is missing
//
//	RENAME   key to [nx to_db]                     whether it was renamed
//	COPY     key to [replace to_db]                whether it was copied
//
//	SCAN     [prefix after limit values pattern type versions]  a page of keys in order
//	SIZE     [prefix after limit expiring]         number of keys
//	RANDOM   number                                a pseudorandom key
//	WATCH                                          all keys, then their changes; see Watch
//
// A value is a 64-bit integer or a string of bytes, and keeps its kind: "7" does not become 7. Its
// text is its bytes, or its digits. The Redis commands of package kv/redis also store hashes, lists,
// sets, sorted sets and streams, which GET returns as maps and lists unless they are large. A command that fails
// changes nothing. A Txn runs several operations as one conditional transaction, and quorate.DoIn runs one inside your own command.
//
// A key exists until it is deleted, or until log time reaches the expiry that PUT, EXPIRE or GETEX
// set. PUT, GETPUT, MPUT and CAS remove an existing expiry unless an option keeps it or sets a new
// expiry. Commands that modify a value keep its expiry, and RENAME and COPY copy it.
//
// There are 16 separate databases of keys. A call runs in database 0 unless it has the option InDatabase.
package kv

import (
	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/redis/collection"
	"github.com/quorate/quorate/values"
)

// Service is the built-in service.
var Service = quorate.Define("kv", allTables(), collection.Under(stored), collection.Collector(isRecord, stored), collection.Restorer, keyValues, watch,
	bridge.BuiltInWrite[Put]("PUT", "Store a value under a key and return it. With nx or xx, it can fail with a conflict."),
	bridge.BuiltInRead[Get]("GET", "Return the value under a key, or the error not_found."),
	bridge.BuiltInWrite[Delete]("DELETE", "Delete a key and return whether it existed."),
	bridge.BuiltInWrite[Inc]("INC", "Add to the integer under a key and return the new value. A missing key starts at 0."),
	bridge.BuiltInWrite[Cas]("CAS", "Store a value if the key has the expected value. Otherwise the conflict error contains its current value. Without ttl, until or keepttl, the key no longer expires."),
	bridge.BuiltInWrite[GetPut]("GETPUT", "Store a value and return the old one."),
	bridge.BuiltInWrite[MPut]("MPUT", "Store values under several keys, all or none, and return how many."),
	bridge.BuiltInRead[MGet]("MGET", "Return the values under several keys at one revision. The value of a missing key is null."),
	bridge.BuiltInRead[Exists]("EXISTS", "Count how many of the keys exist."),
	bridge.BuiltInRead[Length]("LENGTH", "Return the length of a value in bytes."),
	bridge.BuiltInRead[Range]("RANGE", "Return a part of a value, from start to end inclusive. Negative positions count from the end."),
	bridge.BuiltInRead[Type]("TYPE", "Return the type of a value: string, hash, list, set, zset, stream or none."),
	bridge.BuiltInRead[Version]("VERSION", "Return the revision of the last write to a key. It is 0 for a missing key."),
	bridge.BuiltInWrite[MDelete]("MDELETE", "Delete several keys and return how many existed."),
	bridge.BuiltInWrite[GetDel]("GETDEL", "Delete a key and return its value."),
	bridge.BuiltInWrite[Flush]("FLUSH", "Delete all keys in batches. While more is true, call it again with after set to next."),
	bridge.BuiltInWrite[IncFloat]("INCFLOAT", "Add to the number under a key, which may have a fraction."),
	bridge.BuiltInWrite[Append]("APPEND", "Append to a value and return the new length."),
	bridge.BuiltInWrite[SetRange]("SETRANGE", "Replace a part of a value and return the new length."),
	bridge.BuiltInWrite[Expire]("EXPIRE", "Set a key's time to live and return whether it was set."),
	bridge.BuiltInRead[TTL]("TTL", "Return a key's time to live."),
	bridge.BuiltInWrite[Persist]("PERSIST", "Remove a key's time to live and return whether it had one."),
	bridge.BuiltInWrite[GetEx]("GETEX", "Return a value and change its time to live."),
	bridge.BuiltInWrite[Rename]("RENAME", "Rename a key and return whether it was renamed."),
	bridge.BuiltInWrite[Copy]("COPY", "Copy a value to another key and return whether it was copied."),
	bridge.BuiltInRead[Scan]("SCAN", "Return the keys in the order of their bytes, in pages."),
	bridge.BuiltInRead[Size]("SIZE", "Count the keys in batches."),
	bridge.BuiltInRead[Random]("RANDOM", "Return a pseudorandom key, chosen by a number."),
	deletePrefixOperation(),
)

// checkRecord returns an error if a key or a value cannot be stored.
func checkRecord(key Key, stored ...quorate.Value) error {
	for _, v := range stored {
		if v.Kind() != values.KindInt && v.Kind() != values.KindBytes {
			return quorate.Errorf(quorate.CodeInvalid, "a value must be an integer or a string, not of kind %s", v.Kind())
		}
	}
	return key.check()
}

// checkKeys returns an error if a key cannot be stored, or if there are no keys.
func checkKeys(keys []Key) error {
	for _, key := range keys {
		if err := key.check(); err != nil {
			return err
		}
	}
	if len(keys) == 0 {
		return quorate.Errorf(quorate.CodeInvalid, "there are no keys")
	}
	return nil
}

// notFound is the error of an operation that needs an existing key.
func notFound(key Key) error {
	return quorate.Errorf(quorate.CodeNotFound, "key %.64q does not exist", string(key))
}

// isSet reports whether an option is present and true.
func isSet(option *bool) bool { return option != nil && *option }
