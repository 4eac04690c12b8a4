package lua_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/redis/lua"
	"github.com/quorate/quorate/internal/resp"
)

// The results are those of redis-server 7.0.15, except that options end with their script.
func TestRun_Dialect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, tt := range [][2]string{
			{"local goto = {goto = 'goto'} function goto:goto2() return self.goto end return goto:goto2() .. next(goto):sub(1, 4)", "gotogoto"},
			{"return goto", "nonexistent global variable 'goto'"},
			{"local a goto goto", "near 'goto'"},
			{"return '' .. #setmetatable({1}, {__len = function() return 7 end}) .. #'abc'", "13"},
			{"local g = _G._G _G = {}", "Attempt to modify a readonly table"},
			{"return _G._G.type(_G.KEYS) .. select(2, pcall(function() return type(_G.redis) end))", "tabletable"},
			{"setmetatable(_G, {})", "Attempt to modify a readonly table"},
			{"setmetatable(redis, nil)", "Attempt to modify a readonly table"},
			{"getmetatable(_G).__index = {}", "Attempt to modify a readonly table"},
			{"setmetatable(setmetatable({}, {__metatable = false}), {})", "cannot change a protected metatable"},
			{"return #nil", "attempt to get length of a nil value"},
			{"cjson.encode_sparse_array(true) return cjson.encode({[20] = 1})", `{"20":1}`},
			{"return cjson.encode({[20] = 1})", "excessively sparse array"},
			{"cjson.encode_sparse_array('off', 0) return cjson.encode({[12] = 1})", "[" + strings.Repeat("null,", 11) + "1]"},
			{"cjson.encode_sparse_array(false, 0) return cjson.encode({[2e9] = 1})", "would be longer than"},
			{"return cjson.encode({cjson.encode_sparse_array()})", "[false,2,10]"},
			{"local c = cjson.new() c.encode_number_precision(3) return c.encode(math.pi) .. ' ' .. cjson.encode(math.pi)", "3.14 3.1415926535898"},
			{"cjson.encode_number_precision(15)", "expected integer between 1 and 14"},
			{"cjson.encode_max_depth(1) return cjson.encode({{}})", "excessive nesting (2)"},
			{"cjson.decode_max_depth(1) return cjson.decode('[[]]')", "too many nested data structures (2)"},
			{"cjson.decode_max_depth(1e9) return cjson.decode(('['):rep(1e5))", "too many nested data structures (1001)"},
			{"cjson.encode_invalid_numbers('null') return cjson.encode({1/0})", "[null]"},
			{"cjson.encode_invalid_numbers(true) return cjson.encode({-1/0})", "[-inf]"},
			{"cjson.decode_invalid_numbers(false) return cjson.decode('0x10')", "found invalid number"},
			{"cjson.decode_invalid_numbers(false) return cjson.decode('inf')", "found invalid token"},
			{"cjson.encode_keep_buffer('perhaps')", "invalid option 'perhaps'"},
		} {
			v, err := run(t, tt[0])
			if err == nil && v.Text() != tt[1] || err != nil && !strings.Contains(err.Error(), tt[1]) {
				t.Errorf("%s\n got %.100s, %v\nwant %s", tt[0], v, err, tt[1])
			}
		}
	})
}

func TestScript_On_TimeLimit(t *testing.T) {
	script, err := lua.Compile("for i = 1, 1000 do redis.call('ping') end")
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		for callTimeout, want := range map[time.Duration]string{0: "than 500ms", 8 * time.Second: "than 4s", 11 * time.Second: "<nil>"} {
			_, err := script.On(nil, callTimeout, 0).Run(nil, nil, func([][]byte) resp.Value {
				time.Sleep(5 * time.Millisecond)
				return resp.SimpleValue("PONG")
			})
			if !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("a script of 5 s with a call timeout of %v: got %v, want %s", callTimeout, err, want)
			}
		}
	})
}
