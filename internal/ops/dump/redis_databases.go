package dump

import (
	"strconv"
	"strings"
)

// probedDatabasesMax bounds the databases that are selected one by one. Redis has 16 by default.
const probedDatabasesMax = 4096

// keyspace describes the databases of one Redis server.
type keyspace struct {
	// keys has the number of keys of each database.
	keys map[int]int64
	// complete is false if the server may have keys in other databases too.
	complete bool
	// fieldsExpire is true if a hash may have fields with an expiry of their own, except in the databases in permanentFields.
	fieldsExpire    bool
	permanentFields map[int]bool
}

// keyspace surveys the server. It may leave another database selected.
func (c *redisConn) keyspace() (keyspace, error) {
	// A server that knows HPTTL misses its arguments.
	replies, err := c.do([]string{"INFO", "keyspace"}, []string{"HPTTL"})
	if err != nil {
		return keyspace{}, err
	}
	k := keyspace{keys: make(map[int]int64), permanentFields: make(map[int]bool), fieldsExpire: strings.Contains(replies[1].Text(), "wrong number of arguments")}
	if replies[0].IsError() {
		k.complete, err = c.countKeys(k.keys)
		return k, err
	}
	k.complete = true
	for line := range strings.Lines(replies[0].Text()) { // such as db0:keys=7,expires=0,avg_ttl=0,subexpiry=0
		name, fields, _ := strings.Cut(strings.TrimSpace(line), ":")
		database, err := strconv.Atoi(strings.TrimPrefix(name, "db"))
		if err != nil {
			continue
		}
		for field := range strings.SplitSeq(fields, ",") {
			if count, ok := strings.CutPrefix(field, "keys="); ok {
				k.keys[database], err = strconv.ParseInt(count, 10, 64)
				k.complete = k.complete && err == nil
			}
			if field == "subexpiry=0" || field == "keys_with_volatile_items=0" { // Redis, Valkey
				k.permanentFields[database] = true
			}
		}
	}
	return k, nil
}

// countKeys is for a user who may not call INFO. It reports whether it has counted the keys of all databases.
func (c *redisConn) countKeys(keys map[int]int64) (complete bool, err error) {
	for database := range probedDatabasesMax {
		replies, err := c.do([]string{"SELECT", strconv.Itoa(database)}, []string{"DBSIZE"})
		switch {
		case err != nil:
			return false, err
		case replies[0].IsError(): // after the last database, the index is out of range
			return database > 0 && replies[0].Prefix() == "ERR", nil
		case replies[1].IsError():
			return false, nil
		}
		keys[database] = replies[1].Int()
	}
	return false, nil
}
