package cli_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/inmem"
	"github.com/quorate/quorate/internal/test/testkit"
	rediskv "github.com/quorate/quorate/kv/redis"
	"github.com/quorate/quorate/respapi"
)

// runRedis is run for the service with the Redis commands.
func runRedis(t *testing.T, in string, args ...string) result {
	t.Helper()
	return runService(t.Context(), t, rediskv.Service, in, args...)
}

// import has no flag --id, so its advice after a lost reply differs from the advice of other commands.
func TestImport_UnknownOutcome(t *testing.T) {
	const batch = 256 // lines that are stored together
	lines := strings.Repeat(`{"key":"k","value":1}`+"\n", batch+1)
	for _, output := range []string{"table", "json"} {
		for _, lost := range []deed{hang, hangUp} {
			inBubble(t, func(t *testing.T) {
				node := mustStart(t, &wire{executor: &fake{reply: done}, deed: func(n int) deed {
					if n == 0 {
						return serve
					}
					return lost
				}})
				got := run(t, lines, "import", "-", "--addr", node.addr, "--timeout", "500ms", "-o", output)
				const want = "; the lines before 257 are stored, and later ones may be: import all lines again"
				if got.exit != 4 || !strings.Contains(got.log, want) || strings.Contains(got.log, "--id") {
					t.Errorf("exit %d, errors %q", got.exit, got.log)
				}
				if output == "json" && !strings.HasSuffix(got.log, `"outcome":"unknown"}`+"\n") {
					t.Errorf("in JSON: %q", got.log)
				}
			})
		}
	}
}

func TestImport_FromRedis(t *testing.T) {
	testkit.Long(t)
	commands := func(c *respapi.Config) { c.Table = rediskv.Table() }
	source, target := mustServe(t, inmem.New(rediskv.Service), commands), mustServe(t, inmem.New(rediskv.Service), commands)
	many := fmt.Sprintf(`{"redis":{"args":["RPUSH","many"%s]}}`, strings.Repeat(`,"x"`, 40_000)) // twice is more than one call takes
	lines := []string{
		`{"then":[` + many + "," + many + "]}",
		`{"key":"color","value":"green","ttl":60000}`,
		`{"key":{"base64":"/w=="},"value":{"base64":"AP8="}}`,
		`{"then":[{"redis":{"args":["HSET","hash","a","1","b",{"base64":"/w=="}]}},{"expire":{"key":"hash","ttl":60000}}]}`,
		`{"then":[{"redis":{"args":["RPUSH","list","b","a","b"]}}]}`,
		`{"then":[{"redis":{"args":["SADD","set","x","y"]}}]}`,
		`{"then":[{"redis":{"args":["ZADD","zset","-inf","a","1.5","b"]}}]}`,
	}
	if got := runRedis(t, strings.Join(lines, "\n"), "import", "-", "--addr", source); got.exit != 0 {
		t.Fatalf("%+v", got)
	}
	if got := runRedis(t, "", "import", "redis://"+source, "--addr", target); got.exit != 0 || got.out != "7\n" {
		t.Fatalf("%+v", got)
	}
	var exported [2][]string
	for i, addr := range []string{source, target} {
		got := runRedis(t, "", "export", "-", "--addr", addr)
		if got.exit != 0 {
			t.Fatalf("%+v", got)
		}
		for line := range strings.Lines(got.out) {
			before, after, found := strings.Cut(line, `"ttl":`)
			if found {
				before += strings.TrimLeft(after, "0123456789")
			}
			exported[i] = append(exported[i], before)
		}
	}
	if len(exported[0]) < 7 || !slices.Equal(exported[0], exported[1]) {
		t.Errorf("the source has\n%.1000s\nand the target\n%.1000s", exported[0], exported[1])
	}
	if got := runRedis(t, "", "import", "redis://:secret@"+source, "--addr", target); got.exit != 1 || !strings.Contains(got.log, "the Redis server answers: ") {
		t.Errorf("with a password: %+v", got)
	}
}
