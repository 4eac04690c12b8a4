package dump_test

import (
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/rowtool"
	"github.com/quorate/quorate/internal/test/seeds"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/values"
)

var awkward = []string{"", "7", "-7", "007", "+7", "-0", "1e3", "9223372036854775807", "9223372036854775808", "\x00", "\xff\xfe", "\ufeff", "a\"b\\", "\r\n", "é", "until", "{}"}

func randomText(r *rand.Rand) string {
	if r.IntN(2) == 0 {
		return awkward[r.IntN(len(awkward))]
	}
	return fmt.Sprint(r.IntN(1000)) + strings.Repeat(awkward[r.IntN(len(awkward))], r.IntN(3))
}

func addRandomKey(s *store, r *rand.Rand) {
	key := "k" + randomText(r)
	s.do(kv.Delete{Key: kv.Key(key)})
	switch command := []string{"PUT", "INC", "HSET", "RPUSH", "SADD", "ZADD", "XADD"}[r.IntN(7)]; command {
	case "XADD":
		for range []int{1, 3, 128}[r.IntN(3)] {
			s.redis("XADD", key, "*", randomText(r), randomText(r))
		}
		s.redis("XADD", key, "MAXLEN", []string{"0", "999"}[r.IntN(2)], "9999999999999-7", "a", "1", "a", "2")
		s.redis("XDEL", key, []string{"0", "9999999999999-7"}[r.IntN(2)])
	case "PUT":
		s.do(kv.Put{Key: kv.Key(key), Value: values.Bytes(strings.Repeat(randomText(r), []int{1, 1, 700}[r.IntN(3)]))})
	case "INC":
		s.do(kv.Put{Key: kv.Key(key), Value: values.Int(int64(r.Uint64()))})
	default:
		words := []string{command, key}
		for range []int{1, 3, 128, 129, 300}[r.IntN(5)] {
			switch command {
			case "HSET":
				words = append(words, randomText(r))
			case "ZADD":
				words = append(words, []string{"inf", "-inf", "0", "1e300", "5e-324", fmt.Sprint(r.NormFloat64())}[r.IntN(6)])
			}
			words = append(words, randomText(r))
		}
		s.redis(words...)
	}
	if r.IntN(2) == 0 {
		s.do(kv.Expire{Key: kv.Key(key), TTL: new([]int64{1, 60_000, 1_800_000_000_000}[r.IntN(3)])})
	}
}

// Whatever an export writes, an import reads, also twice.
func TestExport_RoundTrip(t *testing.T) {
	for seed := range seeds.From(t, testkit.Size[uint64](2, 30)) {
		r, from, to := rand.New(rand.NewPCG(seed, 0)), newStore(t), newStore(t)
		for range 40 {
			addRandomKey(from, r)
		}
		lines := from.mustExport()
		for range 2 {
			if report := to.mustImport(lines); report.Stored != strings.Count(lines, "\n") {
				t.Errorf("seed %d: %+v for %d lines", seed, report, strings.Count(lines, "\n"))
			}
			to.mustHave(from.content())
		}
		from.mustHaveOmitted()
		to.mustHaveOmitted()
	}
}

// The longest string and the longest elements do not fit into the call that their line is.
func TestExport_Longest(t *testing.T) {
	testkit.Long(t)
	from, to := newStore(t), newStore(t)
	half, element := strings.Repeat("\x01", kv.StringBytesMax/2), strings.Repeat("é", quorate.ArgsBytesMax/2-20)
	for _, key := range []kv.Key{"permanent", kv.Key(strings.Repeat("k", kv.KeyBytesMax))} {
		from.do(kv.Append{Key: key, Value: values.Bytes(half)})
		from.do(kv.Append{Key: key, Value: values.Bytes(half)})
	}
	from.redis("RPUSH", "list", "first")
	for _, last := range numbers(5) {
		from.redis("RPUSH", "list", element+last)
		from.redis("XADD", "stream", "9-"+last, "f", element[40:])
	}
	from.redis("HSET", "hash", "f", element)
	from.redis("ZADD", "zset", "1", element)
	for _, key := range []kv.Key{"list", "hash", "stream", kv.Key(strings.Repeat("k", kv.KeyBytesMax))} {
		from.do(kv.Expire{Key: key, TTL: new(int64(5000))})
	}
	to.mustImport(from.mustExport())
	to.mustHave(from.content())
	to.mustHaveOmitted()
}

func TestExport_LastMillisecond(t *testing.T) {
	s := newStore(t)
	s.Now = s.Now.Add(500 * time.Microsecond)
	s.mustImport(`{"key":"lock","value":1,"ttl":5} {"then":[{"redis":{"args":["SADD","set","a"]}},{"expire":{"key":"set","ttl":5}}]}`)
	s.Now = s.Now.Add(4900 * time.Microsecond)
	s.mustHave(map[string]string{"lock": "integer 1 for 0 ms", "set": "set a for 0 ms"})
	if lines := s.mustExport(); strings.Count(lines, fmt.Sprintf(`"until":%d}`, s.Now.UnixMilli())) != 2 {
		t.Errorf("the lines are\n%s", lines)
	}
}

// However late an export is imported, each key ends when it would have ended in its source.
func TestExport_ImportRevivesNoKey(t *testing.T) {
	from := newStore(t)
	from.do(kv.Put{Key: "short", Value: values.Int(1)})
	from.mustImport(`{"key":"long","value":"` + strings.Repeat("x", kv.StringBytesMax) + `"}`)
	from.redis("HSET", "hash", "a", "1")
	from.redis("XADD", "stream", "5-1", "a", "1")
	from.redis(append([]string{"RPUSH", "list"}, numbers(300)...)...)
	for key := range from.content() {
		from.do(kv.Expire{Key: kv.Key(key), TTL: new(int64(1000))})
	}
	from.do(kv.Put{Key: "permanent", Value: values.Int(1)})
	lines := from.mustExport()
	from.Now = from.Now.Add(400 * time.Millisecond)
	for _, want := range []map[string]string{from.content(), {"permanent": "integer 1"}} {
		to := newStore(t)
		to.Now = from.Now
		to.mustImport(lines)
		to.mustHave(want)
		from.Now = from.Now.Add(time.Second)
	}
}

// A key that ends between GET and TTL has no TTL, and is still not permanent.
func TestExport_EndsBeforeItsTTLIsRead(t *testing.T) {
	s := newStore(t)
	s.mustImport(`{"key":"lock","value":1,"ttl":5}`)
	s.before = func(call string) error {
		if strings.HasPrefix(call, "TTL") {
			s.do(kv.Delete{Key: "lock"})
		}
		return nil
	}
	if lines := s.mustExport(); lines != "" {
		t.Errorf("the lines are\n%s", lines)
	}
}

// A collection that is read in pages is exported whole or not at all, whatever happens to it between two pages.
func TestExport_ChangesBetweenPages(t *testing.T) {
	for name, c := range map[string]struct {
		change  func(*store)
		always  bool
		omitted []string
	}{
		"nothing":          {change: func(*store) {}},
		"appended":         {change: func(s *store) { s.redis("RPUSH", "q", "new") }},
		"popped":           {change: func(s *store) { s.redis("LPOP", "q") }},
		"pushed":           {change: func(s *store) { s.redis("LPUSH", "q", "new") }},
		"trimmed":          {change: func(s *store) { s.redis("LTRIM", "q", "0", "5") }},
		"deleted":          {change: func(s *store) { s.do(kv.Delete{Key: "q"}) }},
		"made permanent":   {change: func(s *store) { s.do(kv.Persist{Key: "q"}) }},
		"made a string":    {change: func(s *store) { s.do(kv.Put{Key: "q", Value: values.Int(1)}) }},
		"popped each time": {change: func(s *store) { s.redis("LPOP", "q") }, always: true, omitted: []string{`key "q": it has changed during each of 3 attempts`}},
	} {
		t.Run(name, func(t *testing.T) {
			from, to := newStore(t), newStore(t)
			from.redis(append([]string{"RPUSH", "q"}, numbers(400)...)...)
			from.do(kv.Expire{Key: "q", TTL: new(int64(5000))})
			from.do(kv.Put{Key: "z", Value: values.Int(1)})
			pages := 0
			from.before = func(call string) error {
				if call == "GET [q]" && ask(from, kv.Type{Key: "q"}) == "list" { // as if it had 4 MiB
					return &quorate.Error{Code: quorate.CodeWrongType, Value: values.Bytes("list")}
				}
				if strings.HasPrefix(call, "REDIS_RO") {
					pages++
					if pages == 2 || c.always {
						c.change(from)
					}
				}
				return nil
			}
			to.mustImport(from.mustExport())
			want := from.content()
			if c.always {
				delete(want, "q")
			}
			to.mustHave(want)
			from.mustHaveOmitted(c.omitted...)
		})
	}
}

// The replies to many keys may be too large together.
func TestExport_RepliesTooLarge(t *testing.T) {
	from, to := newStore(t), newStore(t)
	for _, key := range numbers(50) {
		from.do(kv.Put{Key: kv.Key(key), Value: values.Bytes(key)})
	}
	gets := 0
	from.before = func(call string) error {
		if strings.HasPrefix(call, "GET") {
			gets++
		}
		if gets >= 10 && gets <= 32 {
			return quorate.Errorf(quorate.CodeTooLarge, "the replies exceed the limit")
		}
		return nil
	}
	to.mustImport(from.mustExport())
	to.mustHave(from.content())
	from.mustHaveOmitted()
}

// Import accepts all that an export writes, and the export names what it leaves out.
func TestExport_KeysThatPutRefuses(t *testing.T) {
	golden, err := os.ReadFile("../../../node/testdata/rows-v0.4.0.json")
	if err != nil {
		t.Fatal(err)
	}
	from, to := newStore(t), newStore(t)
	for line := range strings.Lines(string(golden)) {
		if !strings.HasPrefix(line, `{"table":"kv"`) {
			continue
		}
		if err := rowtool.ImportRow(bridge.Handle(&bridge.NewTx(from.Service(), from.Data, core.ApplyContext{}).View), []byte(line)); err != nil {
			t.Fatal(err)
		}
	}
	to.mustImport(from.mustExport())
	from.mustHaveOmitted(`key "": the key is empty`, `"bool": the value is`, `"empty list"`, `"float"`, `"nested"`, `"none"`, `"uint"`)
	to.mustHaveOmitted()
	to.mustHave(map[string]string{"sound": "string green"})

	// Release v0.4.0 has exported such values.
	to.mustImport(`{"key":"a","value":true} {"key":"b","value":null} {"key":"c","value":1.5} {"key":"last","value":1}`)
	to.mustHaveOmitted(`key "a"`, `key "b"`, `key "c"`)
	to.mustHave(map[string]string{"sound": "string green", "last": "integer 1"})
}
