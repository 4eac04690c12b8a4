package redis_test

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/resp"
	"github.com/quorate/quorate/internal/test/seeds"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv/redis"
)

// TestScripts_RandomLikeRedis compares scripts of random expressions.
func TestScripts_RandomLikeRedis(t *testing.T) {
	ours, theirs := newOurs(t), mustRedis(t)
	r := seeds.Random(t)
	for range 5_000 {
		script := "local r = {} for i = 1, 3 do r[i] = " + expression(r, 3) + " end return r"
		got, want := ours.do("EVAL", script, "2", "a", "b", "7", "x"), theirs.do("EVAL", script, "2", "a", "b", "7", "x")
		if got.IsError() && want.IsError() {
			// Redis keeps the writes of a script that fails.
			_, _ = ours.do("FLUSHALL"), theirs.do("FLUSHALL")
			if strings.HasPrefix(want.Text(), "ERR user_script") {
				continue // the interpreters word their errors differently
			}
		}
		if strings.Contains(shown(want), "ignore_error_stats_update") {
			continue // a field of errors in Redis 7.0
		}
		if inWords(got) != inWords(want) {
			t.Fatalf("%s\n got %s\nwant %s", script, shown(got), shown(want))
		}
	}
}

// caughtError matches what the interpreters word differently in an error that pcall returns.
var caughtError = regexp.MustCompile(`user_script:1: |to \(anonymous\)|to '\?'`)

// inWords returns a reply without differences of the interpreters.
func inWords(v resp.Value) string {
	return caughtError.ReplaceAllString(strings.NewReplacer(" -nan", "  nan", "-nan", "nan").Replace(shown(v)), "")
}

// expression returns a random expression. Most of them have a value. None of them has an address of a
// table in its text, or a zero with a sign, which the interpreter loses.
func expression(r *rand.Rand, depth int) string {
	pick := func(list ...string) string { return list[r.IntN(len(list))] }
	if depth == 0 {
		return pick("1", "0", "-3", "2.5", "1e20", "0.001", "010", "1e999", "'a'", "'12'", "'010'", "' 0x1f '", "'1e9'", "'1_0'", "'0b1'", "'b c'", "''", "KEYS[1]", "KEYS[2]", "ARGV[1]", "ARGV[2]", "i", "nil", "true", "false", "{1, 'x'}")
	}
	e := func() string { return expression(r, r.IntN(depth)) }
	word := func() string {
		return pick("KEYS[1]", "KEYS[2]", "ARGV[1]", "('x y=z')", "('aXbXc')", "('2024-01-02')")
	}
	pattern := func() string {
		return pick("'%d+'", "'(%a)(.?)'", "'X'", "'[^%d]+'", "'^%w'", "'.-X'", "'%f[%w]%w+'", "'()'", "'%s*$'", "'(%d+)-(%d+)'", "'[a-c]*'", "'x?'", "'%b ='")
	}
	switch r.IntN(26) {
	case 0:
		return "(" + e() + " " + pick("+", "-", "..", "==", "<", "and", "or", "~=") + " " + e() + ")"
	case 1:
		return "(function(v) return type(v) == 'table' and 'table' or tostring(v) end)(" + e() + ")"
	case 2:
		return "tonumber(" + e() + ")"
	case 3:
		return "redis.call('set', " + word() + ", " + e() + ")"
	case 4:
		return "redis.pcall('" + pick("get", "incr", "strlen", "del", "ttl", "type", "persist") + "', " + word() + ")"
	case 5:
		return "redis.pcall('" + pick("incrby", "append", "getset", "expire", "decrby", "setnx") + "', " + word() + ", " + e() + ")"
	case 6:
		return word() + ":" + pick("find", "match") + "(" + pattern() + ")"
	case 7:
		return "(" + word() + ":gsub(" + pattern() + ", " + pick("'%0%0'", "'<%1>'", "{a = 'A'}", "string.upper", "''") + "))"
	case 8:
		return "{" + word() + ":" + pick("find", "match") + "(" + pattern() + ")}"
	case 9:
		return "string.format('" + pick("%s", "%d", "%.2f", "%g", "%5s", "%q") + "', " + e() + ")"
	case 10:
		return "(0 + math." + pick("floor", "ceil", "abs") + "(" + e() + "))"
	case 11:
		return "{" + e() + ", " + e() + "}"
	case 12:
		return "type(" + e() + ")"
	case 13:
		return "#" + word()
	case 14:
		return word() + ":sub(" + pick("1", "2", "-2", "0", "10") + ", " + pick("1", "-1", "3", "-9") + ")"
	case 15:
		return "(0 + -(" + e() + "))"
	case 16:
		return "(0 + " + e() + " " + pick("*", "/") + " " + e() + ")"
	case 17:
		return "(function() local n = 0 for i = " + e() + ", '3' do n = n .. i if #n > 20 then break end end return n end)()"
	case 18:
		return "(function() math.randomseed(" + pick("1", "0", "-7", "'12'") + ") return math.random() + math.random(" +
			pick("6", "10, 20", "'3'", "0", "-5, 5", "2, 1") + ") end)()"
	case 19:
		return "bit." + pick("band", "bor", "bxor", "lshift", "rshift", "arshift", "rol", "ror", "tohex") + "(" + e() + ", " + e() + ")"
	case 20:
		return "bit." + pick("tobit", "bnot", "bswap", "tohex") + "(" + e() + ")"
	case 21:
		return "select(2, pcall(" + pick("cjson.encode", "cmsgpack.pack") + ", " + pick(e(), "{"+e()+"}", "{["+pick(word(), "1", "2", "5", "-1", "2.5", "12", "true", "{}")+"] = "+e()+"}") + "))"
	case 22:
		return "cjson.decode(cjson.encode({" + e() + ", " + e() + "}))[" + pick("1", "2") + "]"
	case 23:
		return "{cmsgpack.unpack(cmsgpack.pack(" + e() + ", {a = " + e() + "}))}"
	case 24:
		return "{pcall(cjson.decode, " + pick(`'[1, {"a": "b\\u00e9\\ud83d\\ude00\\n"}, null, -1.5e3, true]'`, `'{"a": [1, 2'`, `'[1,]'`, `'{,}'`, `'{"a" 1}'`, `'"\\x"'`, `'"\\u12"'`,
			`'nul'`, `'1 2'`, `'0x1f'`, `'-'`, `'[-Inf]'`, `'+1'`, e()) + ")}"
	case 25:
		format := pick("'b'", "'>I2'", "'<h'", "'!4 b i'", "'l'", "'f'", "'>d'", "'s'", "'c0'", "'Bc0'", "'i3x'", "'?'", "'!3i'", "'I8'", "'c2'")
		return "{pcall(struct." + pick("size", "pack", "unpack") + ", " + format + ", " + pick(e(), "struct.pack("+format+", "+e()+", "+e()+")") + ", " + e() + ")}"
	}
	return "not " + e()
}

// One script is one command: its writes are kept together or undone together.
func TestEval_FailureUndoesAllWrites(t *testing.T) {
	testkit.Long(t)
	on := newOurs(t)
	for script, want := range map[string]string{
		`redis.call("set", "w", 1) error("x")`:                                                "null",
		`redis.call("set", "w", 1) redis.call("incr", "w", "w")`:                              "null",
		`redis.call("set", "w", "x") redis.pcall("incr", "w") return 1`:                       `"x"`,
		`redis.call("set", "w", 2) return redis.error_reply("MY result is an error")`:         `"2"`,
		`redis.call("set", "w", 3) while true do redis.call("incr", "w") end`:                 "null",
		`redis.call("set", "w", 3) while true do pcall(function() while true do end end) end`: "null",
	} {
		_ = on.do("DEL", "w")
		_ = on.do("EVAL", script, "0")
		if got := shown(on.do("GET", "w")); got != want {
			t.Errorf("after %s w is %s, want %s", script, got, want)
		}
	}
}

func TestEval_NamesUnsupportedCommands(t *testing.T) {
	o := newOurs(t)
	for name, want := range map[string]string{
		"pfadd":   "PFADD called from script: hyperloglogs are not supported",
		"sort":    "SORT is not supported",
		"cluster": "not allowed from script: CLUSTER is a connection or server command",
		"info":    "not allowed from script: INFO is a connection or server command",
	} {
		if got := shown(o.do("EVAL", "return redis.call(ARGV[1], 'a')", "0", name)); !strings.Contains(got, want) {
			t.Errorf("%s in a script: got %s, want %s", name, got, want)
		}
	}
}

func TestEvalSHA(t *testing.T) {
	on := newOurs(t)
	unique := fmt.Sprintf("return %d", rand.Int32())
	sha := on.do("SCRIPT", "LOAD", unique).Text()
	for _, c := range []struct{ line, want string }{
		{"SCRIPT EXISTS " + sha + " " + strings.ToUpper(sha) + " abc", "array [:1 :1 :0]"},
		{"EVALSHA " + sha + " 0", ":" + strings.TrimPrefix(unique, "return ")},
		{"EVALSHA_RO " + strings.ToUpper(sha) + " 0", ":" + strings.TrimPrefix(unique, "return ")},
		{"SCRIPT KILL", "-NOTBUSY No scripts in execution right now."},
		{"SCRIPT FLUSH SOON", "-ERR SCRIPT FLUSH only support SYNC|ASYNC option"},
		{"SCRIPT FLUSH", "+OK"},
		{"EVALSHA " + sha + " 0", "-NOSCRIPT No matching script. Please use EVAL."},
		{`EVAL "return 1" x`, "-ERR value is not an integer or out of range"},
		{`EVAL "return 1" -1`, "-ERR Number of keys can't be negative"},
		{`EVAL "return 1" 2 a`, "-ERR Number of keys can't be greater than number of args"},
		{`EVAL_RO "return redis.call('get', 'a')" 0`, "null"},
	} {
		if got := shown(on.do(words(t, c.line)...)); got != c.want {
			t.Errorf("%s\n got %s\nwant %s", c.line, got, c.want)
		}
	}
	if got := shown(on.do("SCRIPT", "HELP")); !strings.Contains(got, "LOAD <script>") {
		t.Error(got)
	}
	if got := shown(on.do("EVAL_RO", "return redis.call('set', 'a', 1)", "0")); !strings.HasPrefix(got, "-ERR Write commands are not allowed from read-only scripts.") {
		t.Error(got)
	}
}

// The operation has the same meaning in the other APIs.
func TestEval_Operation(t *testing.T) {
	on := newOurs(t)
	v, err := quorate.Do(t.Context(), on.on, redis.Eval{Script: "return {KEYS[1], ARGV[1], redis.call('set', KEYS[1], 1)}", Keys: []string{"k"}, Args: []string{"\x00a"}})
	if err != nil || v.String() != `["k","\u0000a",{"ok":"OK"}]` {
		t.Errorf("%s, %v", v, err)
	}
	_, err = quorate.Do(t.Context(), on.on, redis.Eval{Script: "return ("})
	if quorate.CodeOf(err) != quorate.CodeInvalid {
		t.Error(err)
	}
}

// Types of RESP3 in scripts, and the replies that clients of both versions get.
func TestScripts_RESP3LikeRedis(t *testing.T) {
	ours, theirs := newOurs(t), mustRedis(t)
	for _, on := range []server{ours, theirs} {
		_, _, _, _ = on.do("HSET", "h", "a", "1"), on.do("SADD", "s", "m"), on.do("ZADD", "z", "1.5", "m"), on.do("SET", "k", "v")
	}
	for _, version := range []resp.Version{resp.RESP2, resp.RESP3} {
		_ = theirs.do("HELLO", fmt.Sprint(version))
		for _, script := range []string{
			"return redis.call('hgetall', 'h')", "return redis.call('hgetall', 'h').map.a", "return redis.call('smembers', 's')",
			"return {type(redis.call('get', 'none')), redis.call('zscore', 'z', 'm'), redis.call('zscore', 'z', 'm').double * 2}",
			"return redis.call('zrange', 'z', 0, -1, 'withscores')", "return redis.call('zrange', 'z', 0, -1, 'withscores')[1][2].double * 2",
			"return {true, false, 1, {double = 1.5}}", "return {map = {[1] = {set = {x = true}}}}", "return redis.call('zmscore', 'z', 'm', 'none')",
		} {
			for _, chosen := range []string{"2", "3"} {
				text := "redis.setresp(" + chosen + ") " + script
				got, want := sent(t, version, ours.do("EVAL", text, "0")), theirs.do("EVAL", text, "0")
				if shown(got) != shown(want) && !want.IsError() {
					t.Errorf("RESP%d: %s\n got %s\nwant %s", version, text, shown(got), shown(want))
				}
			}
		}
	}
}
