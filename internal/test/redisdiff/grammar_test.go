//go:build long

package redisdiff

import "strings"

// The grammar of commands. A template consists of words. A word that names an entry of grammar,
// pools or drawn is replaced, and any other is sent unchanged. A word that ends in ? is optional,
// one that ends in * appears up to three times, and one that ends in + one to three times. One of
// a|b|c is chosen.

// weighted is a command and its frequency.
type weighted struct {
	weight   int
	template string
}

// onKeys are commands on keys that may be in a transaction.
var onKeys = []weighted{
	{12, "GET key"},
	{16, "SET key value setOption*"},
	{10, "SET key value"},
	{3, "SETNX key value"},
	{3, "SETEX key seconds value"},
	{3, "PSETEX key millis value"},
	{3, "GETSET key value"},
	{3, "GETDEL key"},
	{6, "GETEX key getexOption*"},
	{4, "MGET key+"},
	{4, "MSET pair+"},
	{4, "MSETNX pair+"},
	{6, "APPEND key value"},
	{3, "STRLEN key"},
	{6, "GETRANGE key offset offset"},
	{6, "SETRANGE key place value"},
	{6, "INCR key"},
	{6, "INCRBY key int"},
	{3, "DECR key"},
	{4, "DECRBY key int"},
	{6, "INCRBYFLOAT key float"},
	{4, "DEL key+"},
	{2, "UNLINK key+"},
	{3, "EXISTS key+"},
	{2, "TYPE key"},
	{2, "TOUCH key+"},
	{5, "EXPIRE key seconds expireOption*"},
	{4, "PEXPIRE key millis expireOption*"},
	{4, "EXPIREAT key at expireOption*"},
	{4, "PEXPIREAT key atMillis expireOption*"},
	{3, "EXPIREAT key at GT|LT"},
	{2, "PEXPIREAT key atMillis GT|LT"},
	{3, "TTL key"},
	{2, "PTTL key"},
	{2, "EXPIRETIME key"},
	{2, "PEXPIRETIME key"},
	{3, "PERSIST key"},
	{2, "SCAN 0 COUNT 1000 scanOption*"},
	{1, "SCAN cursor scanOption*"},
	{2, "RANDOMKEY"},
	{4, "RENAME key key"},
	{3, "RENAMENX key key"},
	{5, "COPY key key copyOption*"},
	{5, "MOVE key database"},
	{2, "COPY key key DB 0|1|15 REPLACE?"},
	{1, "EVAL selecting 1 key 0|1|15|16"},
	{1, "GET|TTL|TYPE|STRLEN|GETDEL|PERSIST|LPOP|SMEMBERS|HGETALL|XLEN empty"},
	{1, "MGET|DEL|EXISTS key? empty key?"},
	{4, "OBJECT ENCODING key"},
	{2, "OBJECT object"},
	{8, "HSET key fieldPair+"},
	{4, "HSET key fieldPair+ fieldPair+ fieldPair+"},
	{2, "HSETNX key fieldPair"},
	{3, "HGET key field"},
	{2, "HMGET key field+"},
	{3, "HGETALL key"},
	{3, "HDEL key field+"},
	{3, "HINCRBY key field int"},
	{6, "ZADD key scored+"},
	{2, "ZADD key NX|XX|GT|LT|CH|INCR scored"},
	{2, "ZREM key field+"},
	{3, "ZRANGE key 0 -1 WITHSCORES"},
	{1, "ZPOPMIN key"},
	{6, "LPUSH key element+"},
	{4, "RPUSH key element+ element+ element+"},
	{2, "RPOP key"},
	{2, "LMOVE key key LEFT|RIGHT LEFT|RIGHT"},
	{3, "LRANGE key 0 -1"},
	{5, "SADD key field+"},
	{4, "SADD key field+ field+ field+"},
	{2, "SREM key field+"},
	{2, "SMOVE key key field"},
	{3, "SMEMBERS key"},
	{12, "XADD key 9-* fieldPair+"},
	{8, "XADD key NOMKSTREAM? trim* entry fieldPair+"},
	{4, "XTRIM key trim+"},
	{4, "XDEL key entry+"},
	{2, "XLEN key"},
	{4, "XRANGE key - +"},
	{3, "XRANGE key bound bound entries?"},
	{3, "XREVRANGE key bound bound entries?"},
	{3, "XREAD entries? STREAMS key entry|$"},
	{3, "XREAD entries? STREAMS key key entry entry|$|>"},
}

// alone are commands that Quorate does not queue in a transaction, or answers differently there.
// They would end the transaction on one server only.
var alone = []weighted{
	{30, "KEYS pattern"},
	{30, "DBSIZE"},
	{10, "FLUSHALL flushOption*"},
	{10, "FLUSHDB flushOption*"},
	{10, "INFO section*"},
}

// onConnections are commands about transactions, connections and the server.
var onConnections = []weighted{
	{3, "MULTI"},
	{3, "EXEC"},
	{1, "DISCARD"},
	{2, "WATCH key+"},
	{2, "UNWATCH"},

	{2, "PING word?"},
	{1, "ECHO value"},
	{1, "TIME"},
	// None out of range: after that error Quorate refuses commands on data.
	{12, "SELECT 0|0|0|1|1|1|15|abc|9223372036854775808"},
	{1, "RESET"},
	{1, "QUIT"},
	{1, "HELLO hello"},
	{1, "AUTH word+"},
	{3, "CLIENT client"},
	{2, "COMMAND command"},
	{1, "CONFIG config"},
	{1, "INFO part+"},
	{1, "WAIT 0|-1|abc 0|1|-1|abc"},
	{1, "unknown value*"},
}

// grammar has the templates of each word.
var grammar = map[string][]string{
	"pair":         {"key value"},
	"trim":         {"MAXLEN few", "MAXLEN =|~ few", "MAXLEN ~ few LIMIT few", "MINID entry", "MINID =|~ entry", "LIMIT few"},
	"entries":      {"COUNT few", "COUNT few", "COUNT"},
	"fieldPair":    {"field element"},
	"scored":       {"0|1|2.5|-1|inf|abc field"},
	"setOption":    {"NX", "XX", "GET", "KEEPTTL", "EX seconds", "PX millis", "EXAT at", "PXAT atMillis", "EX", "word"},
	"getexOption":  {"PERSIST", "EX seconds", "PX millis", "EXAT at", "PXAT atMillis", "PXAT", "word"},
	"expireOption": {"NX", "XX", "GT", "LT", "GT", "LT", "word"},
	"scanOption":   {"MATCH pattern", "MATCH pattern", "COUNT count", "TYPE type", "COUNT", "word"},
	"walkOption":   {"MATCH pattern", "COUNT 1|2|3|10", "TYPE string|STRING|hash|list|nothing"},
	"copyOption":   {"REPLACE", "REPLACE", "DB database", "DB", "word"},
	"flushOption":  {"ASYNC", "SYNC", "word"},
	"object": {"REFCOUNT key", "FREQ key", "IDLETIME key", "HELP", "ENCODING", "ENCODING key key", "HELP word", "word", "word key",
		"FREQ nothing", "IDLETIME nothing", "REFCOUNT nothing"},
	"hello": {"", "2", "3", "1", "4", "abc", "3 SETNAME name", "2 SETNAME name", "3 AUTH default word", "3 AUTH", "3 SETNAME", "3 word"},
	"client": {"ID", "INFO", "LIST", "GETNAME", "SETNAME name", "SETNAME name", "NO-EVICT on|off|ON|maybe", "GETREDIR", "REPLY maybe", "REPLY",
		"KILL ID 999999999", "KILL ID abc", "KILL 127.0.0.1:1", "KILL word word", "KILL TYPE nothing", "KILL ADDR 127.0.0.1:1", "KILL USER nobody",
		"LIST TYPE nothing", "LIST word", "TRACKINGINFO", "HELP", "word", "", "ID word", "GETNAME word",
		"TRACKING maybe", "TRACKING off", "CACHING yes"},
	"command": {"COUNT", "LIST", "LIST FILTERBY PATTERN pattern", "LIST FILTERBY word word", "INFO plain", "INFO plain plain nothing", "DOCS plain",
		"DOCS nothing", "GETKEYS getkeys", "HELP", "word", "COUNT word", "GETKEYS"},
	"getkeys": {"GET key", "SET key value", "MSET pair+", "MGET key+", "DEL key+", "PING", "nothing", "GET", "RENAME key key", "COPY key key",
		"OBJECT ENCODING key", "EXISTS key+", "MSETNX pair+", "XREAD STREAMS key key 0 0"},
	"config": {"GET parameter+", "GET", "word", "HELP", "RESETSTAT", "RESETSTAT word", "REWRITE word"},
	// These are not sent in a transaction, which they would end on one server only.
	"absent": {"RENAME empty key", "RENAME nothing empty", "CLIENT SETINFO LIB-NAME word", "CLIENT UNPAUSE", "CLIENT UNBLOCK 999999999", "COMMAND GETKEYSANDFLAGS getkeys", "XPENDING key word", "GETBIT key 0", "BITCOUNT key",
		"LCS key key", "SORT key", "DUMP key", "SUBSTR key offset offset", "PFCOUNT key", "GEOPOS key word", "PUBSUB CHANNELS",
		"ROLE", "LATENCY LATEST", "MEMORY DOCTOR", "ACL WHOAMI", "CLUSTER INFO"},
}

// long are values that are too large for compact encodings.
var long = []string{strings.Repeat("x", 44), strings.Repeat("x", 45), strings.Repeat("long ", 300), strings.Repeat("\xff\x00", 40_000)}

// universe has all keys. Some are listed several times, and drawn more often.
var universe = []string{"a", "a", "a", "b", "b", "c", "c", "hits", "{t}x", "key:1", "\x00\xff\r\n\"", strings.Repeat("k", 300)}

// pools has the words that templates refer to.
var pools = map[string][]string{
	"key": universe,
	"value": {
		"", "0", "1", "-1", "10", "7", "42", "-0", "+1", "01", " 1", "1 ", "9223372036854775807", "-9223372036854775808", "9223372036854775806",
		"9223372036854775808", "18446744073709551615", "1e3", "0.1", "3.0", "3.5", "-2.5", "1e20", "inf", "nan", "0x10", "abc", "Hello World",
		"a\x00b", "\xff\xfe\r\n", "\"quoted\"", "ü", long[0], long[1], long[2], long[3],
	},
	// Short, since Redis keeps the order of fields only in small hashes.
	"field":   {"f", "g", "name", "", "7", "\xff\x00"},
	"element": {"", "0", "7", "-1", "07", "1.5", "abc", "9223372036854775807", "a\x00b"},
	"int": {
		"0", "1", "-1", "2", "10", "100", "9223372036854775807", "-9223372036854775808", "-9223372036854775807", "9223372036854775808", "abc", "",
		"1.5", " 1", "1 ", "+1", "01", "-0", "1e3", "0x1",
	},
	"float": {
		"0", "1", "-1", "0.1", "0.2", "3.14", "-2.5", "1e3", "1e10", "5.0e3", "1e17", "1e-5", "1e-17", "1e-18", "1e-400", "1e22", "1e300", "1e308", "1e4000",
		"1e4932", "1e5000", "123456789.123456789", "0.30000000000000004", "1.1", "100.25", "inf", "-inf", "+inf", "infinity", "nan", "abc", "", " 1",
		"1 ", "0x10", "0x1p3", ".5", "5.", "+3", "1e", "9223372036854775807", "1\x00", "-0", "-0.0", "1_0",
	},
	"offset": {
		"0", "1", "2", "3", "5", "-1", "-2", "-3", "-5", "100", "-100", "9223372036854775807", "-9223372036854775808", "9223372036854775808", "abc", "", "1.5",
	},
	"place": {
		"0", "1", "2", "5", "50", "-1", "1048575", "1048576", "1048577", "536870911", "9223372036854775807", "-9223372036854775808", "abc", "", "4294967296",
	},
	"at": {
		"4102444800", "4102444800", "4102444800", "4102444800", "4133980800", "4133980800", "4133980800", "1", "1000000000", "0", "-5", "abc", "", "9223372036854775807", "9223372036854775",
		"9223372036854776", "-9223372036854775808", "99999999999999999999",
	},
	"atMillis": {
		"4102444800000", "4102444800000", "4102444800000", "4133980800000", "4102444800499", "4102444800500", "4133980800000", "4133980800001", "1", "1000000000000", "0", "-1", "abc", "",
		"99999999999999999999", "-9223372036854775808",
	},
	"badSeconds": {"0", "-1", "-100", "abc", "", "1.5", "9223372036854775807", "9223372036854775", "9223372036854776", "-9223372036854775808", "1 "},
	"badMillis":  {"0", "-1", "-100", "abc", "", "1.5", "9223372036854775807", "9223372036854775808", "-9223372036854775808", "+5"},
	"empty":      {""},
	"selecting":  {"local n = redis.call('EXISTS', KEYS[1]) return {n, redis.pcall('SELECT', ARGV[1]), redis.call('TYPE', KEYS[1]), redis.call('DEL', KEYS[1])}"},
	"count":      {"1000", "1000", "0", "-1", "abc", "", "9223372036854775808"},
	"cursor":     {"0 COUNT 0", "abc", "", "-1", "18446744073709551616", "0x0", "1a", " 0"},
	"type":       {"string", "STRING", "hash", "list", "set", "zset", "stream", "nothing", ""},
	"few":        {"0", "1", "2", "3", "5", "-1", "abc"},
	"entry":      {"0", "0-0", "0-*", "1-1", "5", "9-0", "9-1", "9-2", "9-3", "9-5", "9-", "abc", "", "1-2-3", "18446744073709551616"},
	"bound":      {"-", "+", "-", "+", "9", "9-1", "9-3", "(9", "(9-1", "(0-0", "(-", "abc"},
	"database":   {"0", "0", "1", "1", "15", "-1", "16", "abc", "", "9223372036854775808"},
	// No positive number: after EX it would be a TTL that ends soon.
	"word": {"foo", "bar", "", "NX", "XX", "GT", "EX", "PERSIST", "0", "two words", "\x00"},
	// Not empty, because only Redis accepts an empty key.
	"surplus": {"foo", "NX", "XX", "GT", "EX", "PERSIST", "0", "two words", "\x00"},
	"name":    {"worker", "other", "", "two words", "a\nb", "\xff"},
	"plain":   {"get", "SET", "incrby", "mget", "ping", "MULTI", "expire", "scan", "copy", "randomkey"},
	"nothing": {"nosuch", "NOSUCH"},
	"unknown": {"GETT", "foo", "", "quorat", "GET ", "SE\x00T", strings.Repeat("n", 200)},
	// Without commands that count keys: in a transaction Quorate counts at its end.
	"part":      {"server", "clients", "memory", "stats", "replication", "nosuch"},
	"section":   {"server", "clients", "memory", "stats", "replication", "keyspace", "default", "all", "everything", "nosuch", "KEYSPACE"},
	"parameter": {"save", "appendonly", "maxmemory", "databases", "timeout", "*max*", "nosuch", "DATABASES", "maxclients"},
	"glob":      {"*", "?", "a", "b", "k", "h", "[ab]", "[^a]", "[a-c]", "[c-a]", "[a-", "[", "[^", "]", "\\", "\\a", "\\*", "[\\a]", "key:", "\x00", "**", "[]", "{t}x"},
}
