//go:build long

package redisdiff

import (
	"math"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/resp"
)

// cameAndWent is the rule for a transaction that Quorate executes and Redis does not. The trial
// ends there, because the servers have different keys from then on.
const cameAndWent = "keys that were created and deleted"

// differences are the intended differences from Redis. docs/reference/redis.md describes each.
var differences = []rule{
	{
		name: cameAndWent, intended: true, rare: true,
		why:      "a watched key that was missing, was created and was deleted has not changed",
		commands: []string{"EXEC"},
		same:     func(call, resp.Value, resp.Value) bool { return false },
	},
	{
		name: "WAIT does not wait", intended: true,
		why:      "an answered write is already on a majority; the answer is how many other nodes have it for certain",
		commands: []string{"WAIT"},
		same: func(_ call, redis, ours resp.Value) bool {
			return redis.Kind() == resp.Int && ours.Kind() == resp.Int && ours.Int() == clusterSize/2
		},
	},
	{
		name: "unsupported commands", intended: true,
		why: "commands for consumer groups, bitmaps and other missing types are refused with a sentence, whatever their arguments",
		commands: []string{
			"XPENDING", "GETBIT", "BITCOUNT", "LCS", "SORT", "DUMP", "PFCOUNT", "GEOPOS",
			"PUBSUB", "LATENCY", "MEMORY",
		},
		same: func(_ call, _, ours resp.Value) bool {
			return strings.HasSuffix(ours.Text(), " not supported")
		},
	},
	{
		name: "the empty key", intended: true,
		why:      "nothing can be stored under it",
		commands: []string{"RENAME"},
		same: func(c call, _, ours resp.Value) bool {
			return slices.Contains(c.args, "") && ours.Text() == "ERR the key is empty"
		},
	},
	{
		name: "INFO keyspace", intended: true, rare: true,
		why:      "keys are counted periodically, so the counts may be slightly old",
		commands: []string{"INFO"},
		same: func(_ call, redis, ours resp.Value) bool {
			uncounted := func(line string) bool { return strings.HasPrefix(line, "db") }
			return redis.Kind() == ours.Kind() && redis.Format() == ours.Format() && slices.Equal(
				slices.DeleteFunc(told(redis.Text()), uncounted), slices.DeleteFunc(told(ours.Text()), uncounted))
		},
	},
	{
		name: "OBJECT IDLETIME is 0", intended: true, rare: true,
		why:      "the time of the last read is not recorded",
		commands: []string{"OBJECT IDLETIME"},
		same: func(_ call, redis, ours resp.Value) bool {
			return redis.Int() > 0 && ours.Kind() == resp.Int && ours.Int() == 0
		},
	},
	{
		name: "the latest expiry", intended: true,
		why:      "later times are cut to 2262, the last that 64 bits of nanoseconds can hold",
		commands: []string{"TTL", "PTTL", "EXPIRETIME", "PEXPIRETIME"},
		same: func(c call, redis, ours resp.Value) bool {
			each, now := int64(time.Second), int64(0)
			if strings.HasPrefix(c.name(), "P") {
				each = int64(time.Millisecond)
			}
			if strings.HasSuffix(c.name(), "TTL") {
				now = time.Now().UnixNano() / each
			}
			last := math.MaxInt64/each - now
			return redis.Int() > last && near(resp.IntValue(last), ours, skew(each == int64(time.Millisecond)))
		},
	},
	{
		name: "the longest string", intended: true,
		why:      "it is 1 MiB, and the error says so",
		commands: []string{"SETRANGE", "APPEND"},
		same: func(_ call, redis, ours resp.Value) bool {
			return strings.HasPrefix(redis.Text(), "ERR string exceeds maximum allowed size") &&
				strings.HasPrefix(ours.Text(), "ERR the string would be longer than the limit of ")
		},
	},
	{
		name: "OBJECT ENCODING depends on the value", intended: true,
		why:      "values have no encoding; the answer is the one Redis gives for the same value after SET",
		commands: []string{"OBJECT ENCODING", "OBJECT REFCOUNT"},
		same: func(_ call, redis, ours resp.Value) bool {
			// Redis shares small integers, and counts the references.
			counts := []int64{1, math.MaxInt32}
			if slices.Contains(counts, redis.Int()) && slices.Contains(counts, ours.Int()) {
				return true
			}
			texts := []string{"int", "embstr", "raw"}
			if slices.Contains(texts, redis.Text()) {
				return slices.Contains(texts, ours.Text())
			}
			// Redis converts a collection that was larger, or a sorted set for SORT, and never back.
			converted := map[string][]string{"hashtable": {"listpack", "intset"}, "skiplist": {"listpack"}}
			return slices.Contains(converted[redis.Text()], ours.Text())
		},
	},
	{
		name: "unsupported subcommands", intended: true,
		why:      "subcommands that would do nothing here are unknown",
		commands: []string{"CLIENT UNPAUSE", "CLIENT UNBLOCK", "COMMAND GETKEYSANDFLAGS"},
		same: func(_ call, _, ours resp.Value) bool {
			return strings.HasPrefix(ours.Text(), "ERR unknown subcommand")
		},
	},
	{
		name: "HELP lists what exists", intended: true,
		why:      "the text of Redis would list subcommands that do not exist",
		commands: []string{"CLIENT HELP", "COMMAND HELP", "CONFIG HELP", "OBJECT HELP"},
		same: func(_ call, redis, ours resp.Value) bool {
			return redis.Kind() == resp.Array && ours.Kind() == resp.Array && redis.List()[0].Equal(ours.List()[0])
		},
	},
	{
		name: "HELLO names Quorate", intended: true,
		why:      "the server says that it is quorate; everything else in the greeting is as in Redis",
		commands: []string{"HELLO"},
		same: func(_ call, redis, ours resp.Value) bool {
			return greeting(redis, "id", "server", "version").Equal(greeting(ours, "id", "server", "version"))
		},
	},
	{
		name: "CONFIG is almost read-only", intended: true, rare: true,
		why:      "settings without a meaning here are omitted, and the others show the values of this server",
		commands: []string{"CONFIG GET"},
		same: func(_ call, redis, ours resp.Value) bool {
			theirs := settings(redis)
			for name := range settings(ours) {
				if _, known := theirs[name]; !known {
					return false
				}
			}
			return redis.Kind() == ours.Kind()
		},
	},
	{
		name: "COMMAND lists this server's commands", intended: true,
		why:      "unsupported commands are omitted, and the operations of the service are included",
		commands: []string{"COMMAND COUNT", "COMMAND LIST"},
		same: func(_ call, redis, ours resp.Value) bool {
			return redis.Kind() == ours.Kind() && !redis.IsError()
		},
	},
	{
		name: "CLIENT SETINFO exists", intended: true,
		why:      "client libraries send it with each connection",
		commands: []string{"CLIENT SETINFO"},
		same: func(_ call, _, ours resp.Value) bool {
			return ours.Kind() == resp.Simple && ours.Text() == "OK" || strings.HasPrefix(ours.Text(), "ERR lib-name cannot contain")
		},
	},
	{
		name: "cursors belong to a node", intended: true,
		why:      "a cursor is the position of an earlier page, so one that no page returned is invalid",
		commands: []string{"SCAN"},
		same: func(c call, redis, ours resp.Value) bool {
			return len(redis.List()) == 2 && !slices.Contains(c.args, "0") && ours.Text() == "ERR invalid cursor"
		},
	},
}
