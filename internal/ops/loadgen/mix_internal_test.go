package loadgen

import (
	"fmt"
	"testing"
	"time"

	"github.com/quorate/quorate/kv"
)

func mustLoad(t *testing.T, valueSize uint64, mix ...string) *Load {
	t.Helper()
	l, err := New(Config{Service: kv.Service, Mix: mix, Clients: 1, Pipeline: 1, Duration: 1, KeySpace: 1000, ValueSize: valueSize, Seed: 5})
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func TestChooser_Proportion(t *testing.T) {
	c := mustLoad(t, 8, "put=5", " get=3", "inc=2").chooser(1)
	counts := make(map[string]int)
	for range 100_000 {
		chosen, n := c.next()
		counts[chosen.label]++
		prefix := "bench:value:"
		if chosen.label == "inc" {
			prefix = "bench:counter:"
		}
		if key := string(chosen.arguments[0].append(nil, n)); key != fmt.Sprint(prefix, n) || n >= 1000 {
			t.Fatalf("%s has the key %s", chosen.label, key)
		}
	}
	for label, want := range map[string]int{"put": 50_000, "get": 30_000, "inc": 20_000} {
		if got := counts[label]; got < want-1000 || got > want+1000 {
			t.Errorf("%s: %d of 100,000, want about %d", label, got, want)
		}
	}
}

func TestChooser_Seed(t *testing.T) {
	l := mustLoad(t, 8, "put", "inc")
	draw := func(client int) string {
		var keys []byte
		c := l.chooser(client)
		for range 20 {
			chosen, n := c.next()
			keys = append(chosen.arguments[0].append(keys, n), ' ')
		}
		return string(keys)
	}
	if a, b := draw(1), draw(1); a != b {
		t.Errorf("the same seed chooses\n%s\n%s", a, b)
	}
	if a, b := draw(1), draw(2); a == b {
		t.Errorf("two clients choose the same: %s", a)
	}
}

func TestProtocol_AppendCall_Allocations(t *testing.T) {
	l := mustLoad(t, 100, "put", "get", "inc")
	for name, p := range map[string]protocol{"resp": respProtocol{l}, "http": newHTTPProtocol(l)} {
		c := l.chooser(1)
		out := make([]byte, 0, 1000)
		if allocs := testing.AllocsPerRun(100, func() {
			chosen, n := c.next()
			p.appendCall(out, "a:1", chosen, n)
		}); allocs > 0 {
			t.Errorf("%s: %v allocations for a call", name, allocs)
		}
	}
}

func TestGrouped(t *testing.T) {
	for n, want := range map[int64]string{0: "0", 999: "999", 1000: "1,000", 1_234_567: "1,234,567", -100: "-100", -1000: "-1,000"} {
		if got := grouped(n); got != want {
			t.Errorf("%d is %s", n, got)
		}
	}
}

func TestMilliseconds(t *testing.T) {
	for d, want := range map[time.Duration]string{
		0: "0.000 ms", time.Microsecond: "0.001 ms", 999 * time.Microsecond: "0.999 ms", time.Millisecond: "1.00 ms",
		12_345 * time.Microsecond: "12.3 ms", 123_456 * time.Microsecond: "123 ms", time.Minute: "60000 ms",
	} {
		if got := milliseconds(d); got != want {
			t.Errorf("%v is %s, want %s", d, got, want)
		}
	}
}
