package lua_test

import (
	"errors"
	"log"
	"runtime"
	"runtime/debug"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/redis/lua"
	"github.com/quorate/quorate/internal/resp"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/values"
)

func run(t testing.TB, text string, args ...string) (values.Value, error) {
	t.Helper()
	script, err := lua.Compile(text)
	if err != nil {
		return values.Value{}, err
	}
	return script.Run(nil, args, func([][]byte) resp.Value { return resp.SimpleValue("OK") })
}

// No script takes long or much memory. Whatever it does, it ends with an error that says why.
func TestRun_Limits(t *testing.T) {
	testkit.Long(t)
	defer debug.SetGCPercent(debug.SetGCPercent(100)) // garbage counts as memory until it is collected
	const many = "local s, t = ('0'):rep(4e6), {} for i = 1, 4000 do t[i] = s end "
	const tooLong = "would be longer than"
	for _, c := range []struct{ script, want string }{
		{"while true do end", lua.ErrTime.Error()},
		{"while true do pcall(function() while true do end end) end", lua.ErrTime.Error()},
		{"while true do redis.call('ping') end", lua.ErrTime.Error()},
		{"local s = ('x'):rep(1e6) while true do s:upper() end", lua.ErrTime.Error()},
		{"return ('a'):rep(100000):gsub('a*a*a*b', '')", lua.ErrTime.Error()},
		{"local t = {} table.sort(setmetatable({3, 2, 1}, {}), function() while true do end end)", lua.ErrTime.Error()},
		{"local s = 'x' for i = 1, 60 do s = s .. s end", tooLong},
		{"local s = 'x' for i = 1, 60 do s = s .. s .. s .. s end", tooLong},
		{"local s = 'x' for i = 1, 60 do s = ('%s%s'):format(s, s) end", tooLong},
		{"local s = 'x' for i = 1, 60 do s = table.concat({s, s}) end", tooLong},
		{"return ('x'):rep(1e9)", tooLong},
		{"return ('x'):rep(1e9, 1e9)", tooLong},
		{"return ('x'):rep(8e6):gsub('x', 'yy')", ""},
		{"return ('%999999999d'):format(1)", "invalid option"},
		{"local t = {} for i = 1, 1e9 do t[i] = i end", ""},
		{"local t = {} for i = 1, 1e9 do t[#t + 1] = tostring(i) end", ""},
		{"local t = {} for i = 1, 1e9 do t['k' .. i] = i end", ""},
		{"local t = {} for i = 1, 1e9 do t[i] = {} t[i][2e5] = 1 end", lua.ErrMemory.Error()},
		{"local t = {} for i = 1, 60 do t = {t, t} end return cjson.encode(t)", tooLong},
		{"local t = {'x'} for i = 1, 15 do t = {t, t, t, t, t} end return cmsgpack.pack(t)", tooLong},
		{"return cjson.decode('[' .. ('1,'):rep(4e6) .. '1]')", "over the limit"},
		{"return #cmsgpack.unpack('\\221\\1\\0\\0\\0' .. ('x'):rep(8e6))", "over the limit"},
		{"return cjson.decode(('['):rep(1e6))", "too many nested data structures"},
		{"local t = {} t[6e7] = 1", "the index 60000000 of a table is over the limit"},
		{"local t, x = {} t[6e7], x = 1, 2", "over the limit"},
		{many + "return redis.call('rpush', 'a', unpack(t))", "arguments of a command are over the limit"},
		{many + "table.sort(t) while true do end", lua.ErrTime.Error()},
		{many + "table.sort(t, string.upper) while true do end", ""},
		{many + "return math.max(unpack(t))", "number expected"},
		{many + "for i = 1, #t do t[i] = {ok = s} end return t", "too large"},
		{"local t = {} for i = 1, 9000 do t[i] = i end assert(loadstring('return {' .. table.concat(t, ',') .. '}'))", "too many constants"},
		{`return cmsgpack.unpack('\129\206\3\147\135\0\1')`, "over the limit"},
		{"table.insert({}, '6e7', 1)", ""},
		{"return {[6e7] = 1}", "over the limit"},
		{"rawset({}, 6e7, 1)", "over the limit"},
		{"table.insert({}, 6e7, 1)", "over the limit"},
		{"local t = {} t[1.7e9] = 1", ""},
		{"local t = {} for i = 1, 1e9 do t[i] = function() return t, i end end", ""},
		{"local a = {unpack({}, 1, 8000)} local t = {} local function f(...) for i = 1, 1e9 do t[i] = {...} end end f(unpack(a, 1, 8000))", ""},
		{"return {unpack({}, 1, 1e9)}", "registry overflow"},
		{"local function f() return f() + 1 end return f()", "overflow"},
		{"local function f() local _, e = pcall(f) error(e, 0) end f()", "stack overflow"},
		{"local t = {} t[1] = t return t", "reached lua stack limit"},
		{"local t = {} for i = 1, 60 do t = {t, t} end return t", "too large"},
		{"return " + strings.Repeat("(", 1000) + "1" + strings.Repeat(")", 1000), ""},
		{"return " + strings.Repeat("(-", 40000) + "1" + strings.Repeat(")", 40000), "too many syntax levels"},
		{"return " + strings.Repeat("{", 60000) + strings.Repeat("}", 60000), "too many syntax levels"},
		{"return " + strings.Repeat("not ", 30000) + "1", "too many syntax levels"},
		{strings.Repeat(" ", lua.ScriptBytesMax) + "return 1", "over the limit"},
	} {
		// The limits on time and memory need a clock that advances. Other limits must be reached however
		// slow the machine is, so their scripts run in a bubble, whose clock stands still.
		needsClock := c.want == "" || c.want == lua.ErrTime.Error() || c.want == lua.ErrMemory.Error()
		runtime.GC()
		start := time.Now()
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		var err error
		if needsClock {
			_, err = run(t, c.script)
		} else {
			synctest.Test(t, func(t *testing.T) { _, err = run(t, c.script) })
		}
		runtime.ReadMemStats(&after)
		t.Logf("%.70s: %v, %d MiB: %v", c.script, time.Since(start), (after.HeapSys-before.HeapSys)>>20, err)
		if err == nil && c.want != "" || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%.80s\n got %v\nwant %s", c.script, err, c.want)
		}
		if grown := int64(after.HeapSys) - int64(before.HeapSys); grown > 512<<20 {
			t.Errorf("%.80s: the heap grew by %d MiB", c.script, grown>>20)
		}
	}
}

// A match that would take years ends, too.
func TestRun_Patterns(t *testing.T) {
	testkit.Long(t)
	if _, err := run(t, "return ('a'):rep(100000):find('a*a*a*b')"); !errors.Is(err, lua.ErrTime) {
		t.Errorf("the match ended with %v", err)
	}
}

// The heap also grows because of others. That does not end a script which is not the cause.
func TestRun_HeapGrownByOthers(t *testing.T) {
	script, err := lua.Compile("return redis.call('a').ok .. redis.call('b').ok")
	if err != nil {
		t.Fatal(err)
	}
	var others [][]byte
	_, err = script.Run(nil, nil, func([][]byte) resp.Value {
		others = append(others, make([]byte, 100<<20))
		time.Sleep(2 * time.Millisecond)
		return resp.SimpleValue("OK")
	})
	if err != nil || len(others) != 2 {
		t.Error(err)
	}
}

// Texts of numbers are numbers wherever one is expected, with the digits that Lua gives them.
func TestRun_TextsAsNumbers(t *testing.T) {
	for expression, want := range map[string]string{
		"'010' + 0": "10", "010": "10", "-'0x1f'": "-31", "' 7 ' % '4'": "3", "2 ^ '3'": "8", "'1e999' / 1 == 1 / 0": "1",
		"'1' + setmetatable({}, {__add = function(a) return a .. 'x' end})": "1x",
		"('abcd'):sub('2', '03')": "bc", "('a'):rep('3')": "aaa", "('%d'):format('012')": "12", "math.max('9', 010)": "10",
		"(function(n) for i = '1', ARGV[1] do n = n + i end return n end)(0)": "55",
	} {
		if v, err := run(t, "return "+expression, "10"); err != nil || v.String() != want {
			t.Errorf("%s is %s, %v, want %s", expression, v, err, want)
		}
	}
	for _, expression := range []string{"'1_0' + 1", "'0b1' + 1", "'x' + 1", "1 + {}", "'1' + {}", "math.floor('1_0')", "('a'):rep('x')"} {
		if v, err := run(t, "return "+expression); err == nil {
			t.Errorf("%s is %s", expression, v)
		}
	}
}

// The interpreter by itself computes other results for these scripts than Lua does.
func TestRun_LikeLua(t *testing.T) {
	fifty := strings.Repeat("1, ", 50)
	const two, count = "local function two() return 7, 8 end ", "local n = 0 local function count() n = n + 1 end "
	for _, c := range []struct{ script, want string }{
		{"local a, b = 1, 2 a, b = b, a return {a, b}", "[2,1]"},
		{"local a, b = 0, 1 for i = 1, 10 do a, b = b, a + b end return a", "55"},
		{"local t, a = {}, 1 t.x, a = a, 5 return {t.x, a}", "[1,5]"},
		{"local t, u = {}, {} local old = t t.x, t = 1, u return {old.x, u.x == nil}", "[1,1]"},
		{"local ok, yes = 'old', 'yes' ok = tonumber('x') and yes return type(ok)", "nil"},
		{"local function f() return 1 end local f = function(n) return n and 0 or f(1) + 1 end return f()", "2"},
		{"local t = {5} do local a, b, c = 1, 1, 1 end for _, v in next, t do return v end", "5"},
		{"return (function(s) local n = 4 s = (s:gsub('a', 'b')) return {s, n} end)('a')", `["b",4]`},
		{"return (function(...) local a, b = 1, 2 a = (...) return {a, b} end)(7, 8)", "[7,2]"},
		{"return {1, n = 'a' .. 'b'}", "[1]"},
		{"local t = {" + fifty + "'a' .. 'b'} return {#t, t[1]}", "[51,1]"},
		{two + "return {1, n = two()}", "[1]"},
		{two + "local t = {" + fifty + "two()} return {#t, t[1], t[52]}", "[52,1,8]"},
		{two + "local t = {" + fifty + "n = two() + 1} return {#t, t[1], t.n}", "[50,1,8]"},
		{"local f for i = 1, 2 do if i then local n = 5 f = function() return n end break end end local a, b, c, d, e, g = 0, 0, 0, 0, 0, 0 return f()", "5"},
		{"local n = 0 for _ in ipairs({1, 2}) do if false then break end n = n + 1 end return n", "2"},
		{count + "pcall(error) count() return n", "1"},
		{count + "xpcall(function() pcall(count) error() end, count) count() return n", "3"},
		{"local f xpcall(function() local n = 5 f = function() return n end error() end, type) return f()", "5"},
		{"return {select(2, pcall(assert, false, 'a')), select(2, pcall(error, 'b')), select(2, xpcall(error, type))}", `["a","b","nil"]`},
		{"local t = {1, 2, 3} t[3] = nil return {table.remove(t), #t}", "[2,1]"},
		{"local t = {1, 2, 3} table.remove(t, 0) return t", "[1,2,3]"},
		{"local t = {3, 2, 1} t[3] = nil table.sort(t) return t", "[2,3]"},
		{"return table.maxn({1, [1e9] = 2})", "1000000000"},
		{"return {tostring(math.huge), math.mod(-5, 3), redis.REDIS_VERSION_NUM}", `["inf",-2,458767]`},
	} {
		if v, err := run(t, c.script); err != nil || v.String() != c.want {
			t.Errorf("%s\n got %s, %v\nwant %s", c.script, v, err, c.want)
		}
	}
}

// Members keep their order, so that a script gives the same text in each run.
func TestRun_OrderOfMembers(t *testing.T) {
	for range 20 {
		v, err := run(t, "local t = {b = 1, a = 2} t.d = 3 t.c = 4 return {cjson.encode(t), cmsgpack.pack(t)}")
		if err != nil || v.List()[0].Text() != `{"b":1,"a":2,"d":3,"c":4}` || v.List()[1].Text() != "\x84\xa1b\x01\xa1a\x02\xa1d\x03\xa1c\x04" {
			t.Fatalf("%s, %v", v, err)
		}
	}
}

// A script changes nothing for the next one, which may run with the rights of another user.
func TestRun_IsAlone(t *testing.T) {
	for _, text := range []string{
		"rawset(_G, 'x', 1)", "rawset(string, 'rep', nil)", "redis.call = nil", "string.sub = 5", "rawset(redis, 'call', 1)",
		"math.floor = nil", "table.insert(string, 1)", "KEYS[1] = 'x'", "setmetatable(string, {})", "getmetatable('').__index = nil",
		"loadstring('rawset(_G, [[x]], 1)')()", "setmetatable(cjson.null, {__index = function() return redis.call('flushall') end})",
	} {
		_, _ = run(t, text)
		v, err := run(t, "return {redis.call('a').ok, ('ab'):sub(1, 1), ('a'):rep(2), #KEYS, math.floor(1.5), rawget(_G, 'x') == nil, #string, getmetatable(cjson.null) == nil}")
		if err != nil || v.String() != `["OK","a","aa",0,1,1,0,1]` {
			t.Errorf("after %s: %s, %v", text, v, err)
		}
	}
}

// What could reach outside of a script does not exist.
func TestRun_HasNoWayOut(t *testing.T) {
	for _, name := range []string{"os", "io", "debug", "package", "require", "module", "dofile", "loadfile", "print", "getfenv", "setfenv", "newproxy", "coroutine", "channel"} {
		_, err := run(t, "return "+name)
		if raised, ok := errors.AsType[*lua.Error](err); !ok || !strings.Contains(raised.Text, "nonexistent global variable '"+name+"'") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestCompile_ForgetsScripts(t *testing.T) {
	testkit.Long(t)
	lua.Flush()
	first, err := lua.Compile("return 1")
	if err != nil {
		t.Fatal(err)
	}
	if _, ok := lua.Find(strings.ToUpper(first.SHA)); !ok {
		t.Error("a script is not found")
	}
	for i := range 100 {
		if _, err := lua.Compile("return 1" + strings.Repeat(" ", lua.ScriptBytesMax-10-i)); err != nil {
			t.Fatal(err)
		}
	}
	known := 0
	for i := range 100 {
		if s, err := lua.Compile("return 1" + strings.Repeat(" ", lua.ScriptBytesMax-10-i)); err == nil && s != nil {
			known++
		}
	}
	if known != 100 {
		t.Error(known)
	}
}

// A script of many short functions takes no more memory than the cache allows for.
func TestCompile_ManyFunctions(t *testing.T) {
	lua.Flush()
	text := "return {" + strings.Repeat("function()end,", 1000) + "}"
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	if _, err := lua.Compile(text); err != nil {
		t.Fatal(err)
	}
	runtime.GC()
	runtime.ReadMemStats(&after)
	if kept := int(after.HeapAlloc) - int(before.HeapAlloc); kept > 100*len(text) {
		t.Errorf("a script of %d bytes keeps %d", len(text), kept)
	}
	if _, err := lua.Compile("local function f() end " + text); err == nil || !strings.Contains(err.Error(), "too many functions") {
		t.Errorf("one more function: %v", err)
	}
}

// A loop around redis.log does not fill the disk.
func TestRun_LogIsBounded(t *testing.T) {
	var lines strings.Builder
	defer log.SetOutput(log.Writer())
	log.SetOutput(&lines) // the default logger of slog writes there
	_, err := run(t, "for i = 1, 120 do redis.log(redis.LOG_WARNING, i) end")
	if n := strings.Count(lines.String(), "\n"); err != nil || n != 100 {
		t.Errorf("%d lines, %v", n, err)
	}
}

func BenchmarkRun(b *testing.B) {
	script, err := lua.Compile(`if redis.call("get", KEYS[1]) == ARGV[1] then return redis.call("del", KEYS[1]) else return 0 end`)
	if err != nil {
		b.Fatal(err)
	}
	b.ReportAllocs()
	for b.Loop() {
		if _, err := script.Run([]string{"k"}, []string{"t"}, func([][]byte) resp.Value { return resp.BulkValue("t") }); err != nil {
			b.Fatal(err)
		}
	}
}

// Runs share compiled scripts and the functions of the libraries.
func TestRun_Concurrent(t *testing.T) {
	var all sync.WaitGroup
	for range 8 {
		all.Go(func() {
			for range 50 {
				v, err := run(t, "local t = {} for w in ('a b c'):gmatch('%a') do t[#t + 1] = w .. #t end return table.concat(t, redis.call('x').ok)")
				if err != nil || v.Text() != "a0OKb1OKc2" {
					t.Errorf("%s, %v", v, err)
				}
			}
		})
	}
	all.Wait()
}
