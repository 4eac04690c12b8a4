package redis_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/redis/collection"
	"github.com/quorate/quorate/internal/resp"
	"github.com/quorate/quorate/internal/test/seeds"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/kv/redis"
)

// collectionTemplates are calls of the commands on collections. A word that is a name in
// collectionWords is replaced with one of its words; after + it occurs one to three times.
var collectionTemplates = []string{
	"HSET key pair+", "HSET key pair+", "HSET key field", "HMSET key pair+", "HMSET key pair+ field", "HSETNX key field value", "HGET key field", "HMGET key field+",
	"HGETALL key", "HKEYS key", "HVALS key", "HLEN key", "HEXISTS key field", "HSTRLEN key field", "HDEL key field+",
	"HINCRBY key field int", "HINCRBY key field int", "HINCRBYFLOAT key field float", "HINCRBYFLOAT key field float", "HSCAN key 0 scan",
	"HRANDFIELD key", "HRANDFIELD key count", "HRANDFIELD key count WITHVALUES|word",

	"SET key value", "GET key", "GETSET key value", "SET key value GET", "SET key value NX GET", "SET key value XX", "SETNX key value", "GETDEL key", "GETEX key EX 0",
	"GETEX key PERSIST", "MGET key key", "APPEND key value", "STRLEN key", "GETRANGE key 0 -1", "SETRANGE key 1 value", "INCR key", "INCRBYFLOAT key 1.5",
	"DEL key", "EXPIREAT key 4102444800", "EXPIRETIME key", "PERSIST key", "TYPE key", "RENAME key key", "COPY key key", "COPY key key REPLACE", "EXISTS key", "OBJECT ENCODING key",
	"SCAN 0 TYPE type",

	"ZADD key score field", "ZADD key scored+", "ZADD key zoption scored+", "ZADD key zoption zoption scored", "ZADD key scored+ field", "ZINCRBY key score field",
	"ZREM key field+", "ZPOPMIN key", "ZPOPMAX key", "ZPOPMIN key count", "ZPOPMAX key count", "ZPOPMIN key 1 word", "ZCARD key", "ZSCORE key field", "ZMSCORE key field+",
	"ZRANK key field", "ZREVRANK key field", "ZSCAN key 0 scan", "ZRANDMEMBER key", "ZRANDMEMBER key count", "ZRANDMEMBER key count WITHSCORES|word",
	"ZRANGE key index index", "ZRANGE key index index range", "ZRANGE key end end BYSCORE range", "ZRANGE key end end BYSCORE range range", "ZREVRANGE key index index range",
	"ZRANGEBYSCORE key end end range", "ZREVRANGEBYSCORE key end end range", "ZCOUNT key end end", "ZRANGESTORE key key index index", "ZRANGESTORE key key end end BYSCORE range",
	"ZREMRANGEBYRANK key index index", "ZREMRANGEBYSCORE key end end",

	"ZUNION sets combine", "ZINTER sets combine", "ZDIFF sets combine", "ZUNION sets combine combine", "ZUNIONSTORE key sets combine", "ZINTERSTORE key sets combine",
	"ZDIFFSTORE key sets combine", "ZINTERCARD sets", "ZINTERCARD sets LIMIT count", "SINTERCARD sets", "SINTERCARD sets LIMIT count", "SINTERCARD sets UP",
	"LMPOP sets LEFT|RIGHT|UP", "LMPOP sets LEFT|RIGHT COUNT count", "ZMPOP sets MIN|MAX|UP", "ZMPOP sets MIN|MAX COUNT count",

	"ZADD names 0 field", "ZADD names 0 field", "ZRANGEBYLEX names name name range", "ZREVRANGEBYLEX names name name range", "ZRANGE names name name BYLEX range",
	"ZRANGE names name name REV BYLEX LIMIT 0 2", "ZLEXCOUNT names name name", "ZREMRANGEBYLEX names name name", "ZRANGESTORE names names name name BYLEX",

	"SADD key field+", "SADD key field+", "SREM key field+", "SMOVE key key field", "SPOP key 100", "SPOP key 0", "SPOP key -1|x", "SPOP nothing", "SCARD key", "SISMEMBER key field",
	"SMISMEMBER key field+", "SRANDMEMBER key", "SRANDMEMBER key count", "SRANDMEMBER key count word", "SSCAN key 0 scan", "SMEMBERS key", "SUNION key key", "SINTER key key+",
	"SDIFF key key+", "SUNIONSTORE key key key", "SINTERSTORE key key key", "SDIFFSTORE key key key",

	"LPUSH key value+", "RPUSH key value+", "LPUSHX key value+", "RPUSHX key value+", "LPOP key", "RPOP key", "LPOP key count", "RPOP key count", "LPOP key 1 1", "LTRIM key index index",
	"LSET key index value", "LREM key index value", "LINSERT key BEFORE|AFTER|word value value", "LMOVE key key LEFT|RIGHT LEFT|RIGHT|word", "RPOPLPUSH key key", "LLEN key",
	"LINDEX key index", "LRANGE key index index", "LRANGE key 0 -1", "LPOS key value", "LPOS key value position", "LPOS key value position position",

	"XADD key id pair+", "XADD key 9-* pair", "XADD key 9-* pair", "XADD key 9-* pair", "XADD key trim id pair", "XADD key trim trim 9-* pair", "XADD key NOMKSTREAM 9-* pair", "XADD key id pair field",
	"XTRIM key trim", "XTRIM key trim trim", "XDEL key id+", "XLEN key", "XRANGE key - +", "XRANGE key bound bound", "XREVRANGE key bound bound COUNT count", "XRANGE key bound bound COUNT|UP count",
	"XREAD STREAMS key id", "XREAD COUNT count STREAMS key key id id|$|>", "XREAD STREAMS key key id", "XREAD COUNT|NOACK|GROUP|UP 1 STREAMS key 0", "XSETID key id", "XSETID key id ENTRIESADDED count MAXDELETEDID id",
	"XINFO GROUPS key",
}

var collectionWords = map[string][]string{
	"key":      {"a", "a", "a", "b", "b", "c"},
	"field":    {"f", "g", "h", "i", "", "7", "\x00\xff", "long field name"},
	"id":       {"0", "0-1", "0-*", "1-1", "5", "9-0", "9-1", "9-2", "9-3", "09-+4", "9-", "-", "+", "1-2-3", "1-2-*", "18446744073709551616"},
	"bound":    {"-", "+", "-", "+", "id", "9", "(9", "(9-1", "(0-0", "(-", "(", "(18446744073709551615-18446744073709551615"},
	"trim":     {"MAXLEN count", "MAXLEN = 3", "MAXLEN ~ count", "MAXLEN ~ 0 LIMIT count", "MINID id", "MINID ~ id", "LIMIT count", "MAXLEN ~"},
	"pair":     {"field value"},
	"value":    {"v", "", "7", "-7", "07", "1.5", "9223372036854775807", "1e3", "\x00x", "a longer value"},
	"int":      {"0", "1", "-3", "10", "9223372036854775807", "-9223372036854775808", "1.5", "x", ""},
	"float":    {"0", "1", "0.1", "-2.5", "1e3", "3.0", "x", "", "nan", "0x10", "1e-5", "inf", "-inf"},
	"count":    {"0", "1", "2", "3", "100", "-1", "-5", "x", "-9223372036854775808", "9223372036854775807"},
	"word":     {"", "nothing", "WITHVALUES", "WITHSCORES"},
	"scan":     {"", "", "COUNT 100", "COUNT 0", "COUNT x", "MATCH *", "MATCH [f-h]*", "MATCH word", "TYPE hash", "COUNT"},
	"score":    {"0", "1", "2", "2.5", "-1", "0.1", "inf", "-inf", "1e3", "x", "", "nan", "0x10", "+3", " 1", "1e400", "1e-400", "-0", "1234567890123"},
	"sets":     {"1 key", "2 key key", "2 key key", "3 key key key", "0 key", "3 key", "x key", "-1 key"},
	"combine":  {"", "", "WITHSCORES", "WEIGHTS 2 3", "WEIGHTS 1 x", "AGGREGATE MIN", "AGGREGATE max", "AGGREGATE SUM", "AGGREGATE x", "UP"},
	"scored":   {"score field", "1 field", "2 field"},
	"zoption":  {"NX", "XX", "GT", "LT", "CH", "INCR", "incr"},
	"index":    {"0", "1", "2", "-1", "-2", "5", "-10", "x", "9223372036854775807", "-9223372036854775808"},
	"range":    {"", "", "WITHSCORES", "LIMIT 0 2", "LIMIT 1 -1", "LIMIT -1 5", "LIMIT 1 x", "LIMIT 1", "REV", "BYSCORE", "word"},
	"end":      {"0", "1", "2", "(1", "(2.5", "-inf", "+inf", "inf", "(inf", "x", "", "(", " 1", "1e400", "nan"},
	"name":     {"-", "+", "[f", "(f", "[g", "(h", "[", "(", "f", "", "[long", "-x"},
	"position": {"RANK 1", "RANK -1", "RANK 2", "RANK -2", "RANK 0", "RANK x", "COUNT 0", "COUNT 2", "COUNT -1", "COUNT x", "MAXLEN 0", "MAXLEN 2", "MAXLEN -1", "RANK", "word 1"},
	"type":     {"hash", "string", "HASH", "list", "set", "zset", "nothing"},
}

// drawCall draws a call from a template.
func drawCall(r *rand.Rand, template string) (args []string) {
	for _, word := range strings.Split(template, " ") {
		name, repeated := strings.CutSuffix(word, "+")
		times := 1
		if repeated {
			times += r.IntN(3)
		}
		if choices := strings.Split(name, "|"); len(choices) > 1 {
			name = choices[r.IntN(len(choices))]
		}
		for range times {
			words, known := collectionWords[name]
			if !known {
				args = append(args, name)
				continue
			}
			switch one := words[r.IntN(len(words))]; {
			case strings.Contains(one, " ") && name != "field" && name != "value", collectionWords[one] != nil:
				args = append(args, drawCall(r, one)...)
			case one != "" || name != "scan" && name != "range" && name != "combine":
				args = append(args, one)
			}
		}
	}
	return args
}

// TestCollections_RandomLikeRedis compares random calls, half of them from scripts. In half of the rounds
// a collection is large if it has more than three elements.
func TestCollections_RandomLikeRedis(t *testing.T) {
	r := seeds.Random(t)
	theirs, itemsMax := mustRedis(t), collection.ItemsMax
	defer func() { collection.ItemsMax = itemsMax }()
	for round := range 200 {
		if collection.ItemsMax = itemsMax; round%4 < 2 {
			collection.ItemsMax = 3
		}
		ours, version := newOurs(t), resp.RESP2
		if round%2 == 1 {
			version = resp.RESP3
		}
		_, _ = theirs.do("FLUSHALL"), theirs.do("HELLO", fmt.Sprint(version))
		var told []string
		for range 100 {
			args := drawCall(r, collectionTemplates[r.IntN(len(collectionTemplates))])
			told = append(told, fmt.Sprintf("%q", args))
			if r.IntN(2) == 0 && args[0] != "SCAN" {
				args = append([]string{"EVAL", "return redis.pcall(unpack(ARGV))", "0"}, args...)
			}
			got, want := comparable(args, sent(t, version, ours.do(args...))), comparable(args, theirs.do(args...))
			if got != want {
				t.Fatalf("RESP%d\n%s\n got %s\nwant %s", version, strings.Join(told, "\n"), got, want)
			}
		}
	}
}

// comparable returns a reply as text, without what is random or without a defined order.
func comparable(args []string, v resp.Value) string {
	name := args[0]
	if name == "EVAL" {
		name = args[3]
	}
	if v.IsError() {
		return shown(v)
	}
	switch name {
	case "HRANDFIELD", "ZRANDMEMBER", "SRANDMEMBER":
		return shape(v)
	case "SMEMBERS", "SUNION", "SINTER", "SDIFF", "SPOP":
		return v.Kind().String() + shown(ordered(v))
	case "HGETALL", "HKEYS", "HVALS":
		width := 1
		if name == "HGETALL" {
			width = 2
		}
		return v.Kind().String() + shown(orderedBy(width, v))
	case "HSCAN", "ZSCAN":
		return shown(v.List()[0]) + shown(orderedBy(2, v.List()[1]))
	case "SSCAN":
		return shown(v.List()[0]) + shown(ordered(v.List()[1]))
	case "SCAN":
		return shown(ordered(v.List()[1]))
	case "OBJECT":
		// In Redis it depends on earlier values too.
		for i, encodings := range [][]string{{"embstr", "raw", "int"}, {"listpack", "hashtable", "skiplist", "intset", "quicklist"}} {
			if slices.Contains(encodings, v.Text()) {
				return fmt.Sprint("one of ", i)
			}
		}
	}
	return shown(v)
}

// shape returns the kinds of a reply and its elements.
func shape(v resp.Value) string {
	var text strings.Builder
	text.WriteString(v.Kind().String())
	for _, element := range v.List() {
		text.WriteString(" (" + shape(element) + ")")
	}
	return text.String()
}

// The operations have the same meaning in the other APIs.
func TestCollections_OtherAPIs(t *testing.T) {
	on := newOurs(t)
	args := func(line string) (list [][]byte) {
		for _, word := range words(t, line) {
			list = append(list, []byte(word))
		}
		return list
	}
	if v, err := quorate.Do(t.Context(), on.on, redis.Write{Args: args("hset h name ann age 7")}); err != nil || v.Int() != 2 {
		t.Error(v, err)
	}
	if v, err := quorate.Ask(t.Context(), on.on, redis.Read{Args: args("HGET h name")}); err != nil || v.Text() != "ann" {
		t.Error(v, err)
	}
	if v, err := quorate.Ask(t.Context(), on.on, kv.Get{Key: "h"}); err != nil || v.String() != `{"name":"ann","age":7}` {
		t.Error(v, err)
	}
	if v, err := quorate.Ask(t.Context(), on.on, kv.Type{Key: "h"}); err != nil || v != "hash" {
		t.Error(v, err)
	}
	for line, want := range map[string]string{
		"":           "the command name is missing",
		"GET h":      "GET is not a command for hashes, lists, sets, sorted sets or streams",
		"HGET h":     "wrong number of arguments for HGET",
		"HSET h a b": "HSET writes",
	} {
		if _, err := quorate.Ask(t.Context(), on.on, redis.Read{Args: args(line)}); quorate.CodeOf(err) != quorate.CodeInvalid || err.Error() != want {
			t.Errorf("%q: %v, want %s", line, err, want)
		}
	}
	_, err := quorate.Do(t.Context(), on.on, kv.Inc{Key: "h"})
	if quorate.CodeOf(err) != quorate.CodeWrongType || err.Error() != `key "h" holds a hash, not a string or an integer` {
		t.Error(err)
	}
}

// Commands read and change large collections in parts; only their replies are limited.
func TestCollections_Large(t *testing.T) {
	testkit.Long(t)
	on := newOurs(t)
	half := strings.Repeat("x", kv.StringBytesMax/2)
	for i := range 40 {
		if got := shown(on.do("HSET", "h", strconv.Itoa(i), half)); got != ":1" {
			t.Fatal(got)
		}
	}
	members := []string{"SADD", "s"}
	for i := range 40_000 {
		members = append(members, strconv.Itoa(i))
	}
	if got := shown(on.do(members...)); got != ":40000" {
		t.Fatal(got)
	}
	for _, c := range []struct{ line, want string }{
		{"HLEN h", ":40"},
		{"HVALS h", "-ERR the reply would take more than 16778240 bytes: read it in parts"},
		{"HSTRLEN h 7", ":524288"},
		{"GET h", "-WRONGTYPE Operation against a key holding the wrong kind of value"},
		{"MGET h s", "array [null null]"},
		{"TYPE h", "+hash"},
		{"OBJECT ENCODING h", `"hashtable"`},
		{"OBJECT ENCODING s", `"hashtable"`},
		{"MEMORY USAGE h", ":20971911"},
		{"HRANDFIELD h -1000000000 WITHVALUES", "-ERR the reply would have more than 16777216 bytes"},
		{"SUNION" + strings.Repeat(" s", 30), "-ERR the sets exceed the memory limit of 67108864 bytes"},
		{"ZUNION 30" + strings.Repeat(" s", 30), "-ERR the sets exceed the memory limit of 67108864 bytes"},
		{"SINTERCARD 30" + strings.Repeat(" s", 30), ":40000"},
		{"SISMEMBER s 39999", ":1"},
		{"SMOVE s t 39999", ":1"},
		{"SCARD s", ":39999"},
		{"RENAME s u", "+OK"},
		{"COPY u s", ":1"},
		{"SREM u 5", ":1"},
		{"SCARD s", ":39999"},
		{"SDIFF s u", `set ["5"]`},
		{"SDIFFSTORE t s h", "-WRONGTYPE Operation against a key holding the wrong kind of value"},
		{"DEL h s t u", ":4"},
		{"DBSIZE", ":0"},
		{"FLUSHALL", "+OK"},
	} {
		if got := shown(on.do(strings.Fields(c.line)...)); got != c.want {
			t.Errorf("%.50s: %.200s, want %s", c.line, got, c.want)
		}
	}
}

func TestCollections_TooLargeToReturn_AreMarkedAsOmitted(t *testing.T) {
	on := newOurs(t)
	half := strings.Repeat("x", kv.StringBytesMax/2)
	for i := range 9 {
		on.do("RPUSH", "list", half)
		on.do("HSET", "hash", strconv.Itoa(i), half)
	}
	for _, typ := range []string{"list", "hash"} {
		got, errGet := quorate.Ask(t.Context(), on.on, kv.MGet{Keys: []kv.Key{kv.Key(typ)}})
		page, errScan := quorate.Ask(t.Context(), on.on, kv.Scan{Prefix: kv.Key(typ), Values: true})
		if errGet != nil || errScan != nil {
			t.Fatal(errGet, errScan)
		}
		for _, v := range []quorate.Value{got[0], page.Values[0]} {
			if want := `{"omitted":{"type":"` + typ + `"}}`; v.String() != want || kv.TypeOf(v) != typ {
				t.Errorf("got %.100s, want %s", v, want)
			}
		}
	}
	if got := shown(on.do("MGET", "list", "hash")); got != "array [null null]" {
		t.Errorf("MGET answers %s", got)
	}
}

// A scan returns each element that exists throughout, whatever is added and removed meanwhile.
func TestCollections_ScanWhileChanging(t *testing.T) {
	testkit.Long(t)
	for _, c := range []struct{ scan, add, remove string }{{"HSCAN", "HSET k %s 1", "HDEL k %s"}, {"SSCAN", "SADD k %s", "SREM k %s"}, {"ZSCAN", "ZADD k 1 %s", "ZREM k %s"}} {
		on := newOurs(t)
		for i := range 1000 {
			_ = on.do(strings.Fields(fmt.Sprintf(c.add, strconv.Itoa(i)))...)
		}
		found, cursor, pages := make(map[string]bool), "0", 0
		for ; cursor != "0" || pages == 0; pages++ {
			page := on.do(c.scan, "k", cursor, "COUNT", "50")
			for _, text := range page.List()[1].List() {
				found[text.Text()] = true
			}
			cursor = page.List()[0].Text()
			for i := range 20 {
				_ = on.do(strings.Fields(fmt.Sprintf(c.remove, strconv.Itoa(500+20*pages+i)))...)
				_ = on.do(strings.Fields(fmt.Sprintf(c.add, strconv.Itoa(1000+20*pages+i)))...)
			}
		}
		for i := range 500 {
			if !found[strconv.Itoa(i)] {
				t.Errorf("%s does not return %d", c.scan, i)
			}
		}
		if pages < 10 || pages > 50 {
			t.Errorf("%s has %d pages", c.scan, pages)
		}
	}
}
