package redis_test

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/redis/collection"
	"github.com/quorate/quorate/internal/resp"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/internal/test/seeds"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/kv/redis"
)

func (o *ours) mustAnswer(line, want string) {
	o.t.Helper()
	if got := shown(o.do(words(o.t, line)...)); got != want {
		o.t.Errorf("%s: got %s, want %s", line, got, want)
	}
}

// Long streams have several levels of nodes here, and several nodes in Redis, which decide what ~ keeps.
func TestStreams_LongLikeRedis(t *testing.T) {
	r, theirs, ours, itemsMax := seeds.Random(t), mustRedis(t), newOurs(t), collection.ItemsMax
	defer func() { collection.ItemsMax = itemsMax }()
	collection.ItemsMax = 4 + r.IntN(8)
	for step := range 6000 {
		id := func() string { return fmt.Sprintf("%d-%d", step/4-r.IntN(min(step/4, 150)+1), r.IntN(4)) }
		line := fmt.Sprintf("XADD s %d-* f %d", step/4, step)
		if others := []string{
			fmt.Sprintf("XTRIM s MAXLEN ~ %d", r.IntN(1500)), fmt.Sprintf("XTRIM s MAXLEN ~ %d LIMIT %d", r.IntN(900), r.IntN(250)),
			fmt.Sprintf("XTRIM s MAXLEN %d", r.IntN(3000)), "XDEL s " + id() + " " + id(), "XLEN s", "XREAD COUNT 70 STREAMS s " + id(),
			"XRANGE s (" + id() + " " + id(), "XREVRANGE s " + id() + " - COUNT 70",
		}; r.IntN(6) == 0 {
			line = others[r.IntN(len(others))]
		}
		args := strings.Fields(line)
		if got, want := shown(sent(t, resp.RESP2, ours.do(args...))), shown(theirs.do(args...)); got != want {
			t.Fatalf("step %d: %s\n got %s\nwant %s", step, line, got, want)
		}
	}
}

func TestStreams_IDsOnlyRise(t *testing.T) {
	on := newOurs(t)
	on.mustAnswer("XADD s * a 1", `"1000000000-0"`)
	on.mustAnswer("XADD s MAXLEN 0 * a 1", `"1000000000-1"`)
	on.on.Now = on.on.Now.Add(-time.Hour)
	on.mustAnswer("XADD s * a 1", `"1000000000-2"`)
	on.on.Now = on.on.Now.Add(2 * time.Hour)
	on.mustAnswer("XADD s * a 1", `"1003600000-0"`)
}

// A queue has as many rows after a thousand entries as after a hundred, and a short stream has one.
func TestStreams_Rows(t *testing.T) {
	on := newOurs(t)
	before := len(on.on.Data)
	for i := range 1000 {
		on.do("XADD", "s", "MAXLEN", "100", "*", "a", "1")
		if rows := len(on.on.Data) - before; rows > 7 || i < 32 && rows != 1 {
			t.Fatalf("%d rows after %d entries", rows, i+1)
		}
	}
	on.mustAnswer("COPY s t", ":1")
	on.mustAnswer("XTRIM s MAXLEN 0", ":100")
	on.mustAnswer("MEMORY USAGE s", ":1")
	on.mustAnswer("XLEN t", ":100")
	on.do("DEL", "s")
	on.do("COPY", "t", "s")
	on.mustAnswer("XLEN s", ":100")
}

// Each XADD rewrites rows, and the transaction must stay within its limit. The tests of Redis add this many entries.
func TestStreams_ManyInOneTransaction(t *testing.T) {
	testkit.Long(t)
	tx := bridge.NewTx(redis.Service, make(inmem.State), core.ApplyContext{Revision: 1})
	err := bridge.RunTx(tx, func(tx *quorate.Tx) (err error) {
		for i := 0; err == nil && i < 10_000; i++ {
			_, err = redis.Write{Args: bytes.Fields(fmt.Appendf(nil, "XADD mystream * item %d", i))}.Apply(tx)
		}
		return err
	})
	if err != nil {
		t.Error(err)
	}
}

func TestStreams_Get(t *testing.T) {
	on := newOurs(t)
	for _, c := range [][2]string{
		{"XADD s 5-1 a 1", `{"entries":[["5-1",["a","1"]]],"last_id":"5-1"}`},
		{"XDEL s 5-1", `{"entries":[],"last_id":"5-1"}`},
	} {
		on.do(strings.Fields(c[0])...)
		value, err := quorate.Ask(t.Context(), on.on, kv.Get{Key: "s"})
		if got, _ := value.MarshalJSON(); err != nil || string(got) != c[1] || kv.TypeOf(value) != "stream" {
			t.Errorf("after %s: %s, %v", c[0], got, err)
		}
	}
}

// The golden file has the rows of an empty, a short and a long stream. The random number of the long one is replaced.
func TestStreams_Format(t *testing.T) {
	const golden, number = "testdata/streams.txt", 0x7000000000000001
	on := newOurs(t)
	on.do("XADD", "empty", "MAXLEN", "0", "7-1", "a", "1")
	on.do("XADD", "short", "7-1", "a", "1", "\xff", "")
	for i := range 102 {
		on.do("XADD", "long", fmt.Sprint(i+1), "n", fmt.Sprint(i))
	}
	on.do("XDEL", "long", "70")
	var rows []string
	for _, key := range slices.Sorted(maps.Keys(on.on.Data)) {
		rows = append(rows, fmt.Sprintf("%x = %x\n", key, on.on.Data[key]))
	}
	random := loadValue(bridge.NewView(redis.Service, on.on.Data, core.ApplyContext{}), "long").List()[0].List()[1].Uint()
	uvarint := func(n uint64) string { return fmt.Sprintf("%x", binary.AppendUvarint(nil, n)) }
	got := strings.NewReplacer(fmt.Sprintf("%016x", random), fmt.Sprintf("%016x", uint64(number)), uvarint(random), uvarint(number)).Replace(strings.Join(rows, ""))
	if *rewrite {
		if err := os.WriteFile(golden, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if want, err := os.ReadFile(golden); err != nil || got != string(want) {
		t.Errorf("the rows differ from %s (%v):\n%s", golden, err, got)
	}
}
