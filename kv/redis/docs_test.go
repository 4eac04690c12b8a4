package redis_test

import (
	"bytes"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/resp"
)

// names are the commands of this package.
var names = []string{
	"APPEND", "BLMOVE", "BLMPOP", "BLPOP", "BRPOP", "BRPOPLPUSH", "BZMPOP", "BZPOPMAX", "BZPOPMIN", "COPY", "DBSIZE", "DECR", "DECRBY", "DEL", "EVAL", "EVALSHA", "EVALSHA_RO", "EVAL_RO",
	"EXISTS", "EXPIRE", "EXPIREAT", "EXPIRETIME", "FLUSHALL", "FLUSHDB", "GET", "GETDEL", "GETEX",
	"GETRANGE", "GETSET", "HDEL", "HEXISTS", "HGET", "HGETALL", "HINCRBY", "HINCRBYFLOAT", "HKEYS",
	"HLEN", "HMGET", "HMSET", "HRANDFIELD", "HSCAN", "HSET", "HSETNX", "HSTRLEN", "HVALS", "INCR",
	"INCRBY", "INCRBYFLOAT", "KEYS", "LINDEX", "LINSERT", "LLEN", "LMOVE", "LMPOP", "LPOP", "LPOS",
	"LPUSH", "LPUSHX", "LRANGE", "LREM", "LSET", "LTRIM", "MEMORY", "MGET", "MOVE", "MSET", "MSETNX",
	"OBJECT", "PERSIST", "PEXPIRE", "PEXPIREAT", "PEXPIRETIME", "PSETEX", "PTTL", "PUBLISH", "RANDOMKEY",
	"RENAME", "RENAMENX", "RPOP", "RPOPLPUSH", "RPUSH", "RPUSHX", "SADD", "SCAN", "SCARD", "SCRIPT",
	"SDIFF", "SDIFFSTORE", "SET", "SETEX", "SETNX", "SETRANGE", "SINTER", "SINTERCARD",
	"SINTERSTORE", "SISMEMBER", "SMEMBERS", "SMISMEMBER", "SMOVE", "SPOP", "SPUBLISH", "SRANDMEMBER", "SREM",
	"SSCAN", "STRLEN", "SUBSTR", "SUNION", "SUNIONSTORE", "TOUCH", "TTL", "TYPE", "UNLINK",
	"XADD", "XDEL", "XINFO", "XLEN", "XRANGE", "XREAD", "XREVRANGE", "XSETID", "XTRIM", "ZADD",
	"ZCARD", "ZCOUNT", "ZDIFF", "ZDIFFSTORE", "ZINCRBY", "ZINTER", "ZINTERCARD", "ZINTERSTORE",
	"ZLEXCOUNT", "ZMPOP", "ZMSCORE", "ZPOPMAX", "ZPOPMIN", "ZRANDMEMBER", "ZRANGE", "ZRANGEBYLEX",
	"ZRANGEBYSCORE", "ZRANGESTORE", "ZRANK", "ZREM", "ZREMRANGEBYLEX", "ZREMRANGEBYRANK",
	"ZREMRANGEBYSCORE", "ZREVRANGE", "ZREVRANGEBYLEX", "ZREVRANGEBYSCORE", "ZREVRANK", "ZSCAN",
	"ZSCORE", "ZUNION", "ZUNIONSTORE",
}

// TestDocs_AreFromRedis compares the captured docs with those of a server.
func TestDocs_AreFromRedis(t *testing.T) {
	on := mustRedis(t)
	if greeting := on.do("HELLO", "3"); greeting.IsError() {
		t.Fatal(shown(greeting))
	}
	got := resp.Append(nil, resp.RESP3, sorted(on.do(append([]string{"COMMAND", "INFO"}, names...)...)))
	got = resp.Append(got, resp.RESP3, sorted(on.do(append([]string{"COMMAND", "DOCS"}, names...)...)))
	if *rewrite {
		if err := os.WriteFile("docs.resp3", got, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile("docs.resp3")
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(got, want) {
		t.Error("docs.resp3 differs from the reply of the server; -rewrite updates it")
	}
}

// sorted sorts commands by their names: their order in Redis changes from run to run.
func sorted(v resp.Value) resp.Value {
	list := slices.Clone(v.List())
	if len(list) == 0 {
		return v
	}
	for i := range list {
		list[i] = sorted(list[i])
	}
	size, name := 1, func(element []resp.Value) string {
		if info := element[0].List(); len(info) == 10 {
			return info[0].Text()
		}
		return ""
	}
	if v.Kind() == resp.Map {
		size, name = 2, func(element []resp.Value) string { return element[0].Text() }
	}
	if size == 1 && name(list) == "" || size == 2 && list[1].Kind() != resp.Map {
		return rebuilt(v, list)
	}
	elements := slices.Collect(slices.Chunk(list, size))
	slices.SortStableFunc(elements, func(a, b []resp.Value) int { return strings.Compare(name(a), name(b)) })
	return rebuilt(v, slices.Concat(elements...))
}

func rebuilt(v resp.Value, list []resp.Value) resp.Value {
	switch v.Kind() {
	case resp.Map:
		return resp.MapValue(list...)
	case resp.Set:
		return resp.SetValue(list...)
	}
	return resp.ArrayValue(list...)
}
