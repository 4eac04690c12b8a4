package respapi

import (
	"strings"
	"sync"
)

// unsupportedTypes lists the commands of Redis 7.0 for data types that this server does not have. A
// Table or a service may define a command of the same name, which then takes precedence.
var unsupportedTypes = [...]struct{ things, names string }{
	{"blocking commands", "BLMOVE BLMPOP BLPOP BRPOP BRPOPLPUSH BZMPOP BZPOPMAX BZPOPMIN"},
	{"bitmaps", "BITCOUNT BITFIELD BITFIELD_RO BITOP BITPOS GETBIT SETBIT"},
	{"geospatial indexes", "GEOADD GEODIST GEOHASH GEOPOS GEORADIUS GEORADIUSBYMEMBER GEORADIUSBYMEMBER_RO GEORADIUS_RO GEOSEARCH GEOSEARCHSTORE"},
	{"hashes", "HDEL HEXISTS HGET HGETALL HINCRBY HINCRBYFLOAT HKEYS HLEN HMGET HMSET HRANDFIELD HSCAN HSET HSETNX HSTRLEN HVALS"},
	{"hyperloglogs", "PFADD PFCOUNT PFDEBUG PFMERGE PFSELFTEST"},
	{"lists", "LINDEX LINSERT LLEN LMOVE LMPOP LPOP LPOS LPUSH LPUSHX LRANGE LREM LSET LTRIM " +
		"RPOP RPOPLPUSH RPUSH RPUSHX"},
	{"channels", "PSUBSCRIBE PUBLISH PUBSUB PUNSUBSCRIBE SPUBLISH SSUBSCRIBE SUBSCRIBE SUNSUBSCRIBE UNSUBSCRIBE"},
	{"functions", "FCALL FCALL_RO FUNCTION"},
	{"sets", "SADD SCARD SDIFF SDIFFSTORE SINTER SINTERCARD SINTERSTORE SISMEMBER SMEMBERS SMISMEMBER SMOVE SPOP SRANDMEMBER SREM SSCAN " +
		"SUNION SUNIONSTORE"},
	{"sorted sets", "ZADD ZCARD ZCOUNT ZDIFF ZDIFFSTORE ZINCRBY ZINTER ZINTERCARD ZINTERSTORE ZLEXCOUNT ZMPOP " +
		"ZMSCORE ZPOPMAX ZPOPMIN ZRANDMEMBER ZRANGE ZRANGEBYLEX ZRANGEBYSCORE ZRANGESTORE ZRANK ZREM ZREMRANGEBYLEX ZREMRANGEBYRANK " +
		"ZREMRANGEBYSCORE ZREVRANGE ZREVRANGEBYLEX ZREVRANGEBYSCORE ZREVRANK ZSCAN ZSCORE ZUNION ZUNIONSTORE"},
	{"streams", "XADD XDEL XINFO XLEN XRANGE XREAD XREVRANGE XSETID XTRIM"},
	{"consumer groups", "XACK XAUTOCLAIM XCLAIM XGROUP XPENDING XREADGROUP"},
}

// unsupportedCluster is answered like Redis without cluster mode, so that clients treat each node
// as a single server.
const unsupportedCluster = "ASKING CLUSTER READONLY READWRITE"

// unsupportedOthers lists the other unsupported commands of Redis 7.0.
const unsupportedOthers = "BGREWRITEAOF BGSAVE DUMP FAILOVER LATENCY LCS LOLWUT MIGRATE MODULE MONITOR MOVE PSYNC REPLCONF " +
	"REPLICAOF RESTORE RESTORE-ASKING SAVE SHUTDOWN SLAVEOF SORT SORT_RO SYNC"

// unsupported returns the error for an unsupported command of Redis, by its name in upper case.
func unsupported(name string) (text string, ok bool) {
	for _, a := range unsupportedTypes {
		if containsWord(a.names, name) {
			return a.things + " are not supported", true
		}
	}
	switch {
	case name == "SWAPDB":
		return "SWAPDB is not supported: MOVE the keys, or let the clients SELECT the other database", true
	case containsWord(unsupportedCluster, name):
		return "This instance has cluster support disabled", true
	case containsWord(unsupportedOthers, name):
		return name + " is not supported", true
	}
	return "", false
}

// NotInScripts returns the error for a script that calls a name, in upper case, which is not a command of the Table.
func NotInScripts(name string) *Error {
	if _, own := commandsOfServer()[name]; own || containsWord(unsupportedCluster, name) {
		return errorf("This Redis command is not allowed from script: %s is a connection or server command", name)
	}
	if reason, ok := unsupported(name); ok {
		return errorf("Unknown Redis command %s called from script: %s", name, reason)
	}
	return errorf("Unknown Redis command called from script")
}

// commandsOfServer returns the commands of this package.
var commandsOfServer = sync.OnceValue(func() map[string]*command { return ownCommands(Config{}) })

// containsWord reports whether a name is one of the words in a line.
func containsWord(line, name string) bool {
	for word := range strings.FieldsSeq(line) {
		if word == name {
			return true
		}
	}
	return false
}
