// Command record writes the archives in the folder above. It compiles only inside release v0.1.0: see run.
package main

import (
	"archive/zip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/peer/memnet"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
)

// The service shop. shop_test.go has it for today's release.

var (
	prices = quorate.NewTable[string, int64]("prices")
	stock  = quorate.NewCounters("stock")
	twins  = quorate.NewCounters("prices")
)

type Stock struct {
	Item string
	N    int64 `default:"1"`
}

func (s Stock) Apply(tx *quorate.Tx) (int64, error) { return stock.Add(tx, s.Item, s.N) }

type Twin struct{ Item string }

func (t Twin) Apply(tx *quorate.Tx) (int64, error) { return twins.Add(tx, t.Item, 1) }

type Price struct {
	Item         string
	Cents, Hours int64
}

func (p Price) Apply(tx *quorate.Tx) (uint64, error) {
	prices.PutUntil(tx, p.Item, p.Cents, tx.Now().Add(time.Duration(p.Hours)*time.Hour))
	return tx.Revision(), nil
}

type Draw struct{ Key []byte }

func (d Draw) Apply(tx *quorate.Tx) (string, error) {
	text := fmt.Sprint(tx.Rand().Uint64(), tx.Now().UnixNano(), tx.Revision(), tx.Index())
	tx.SetUntil(d.Key, []byte(text), tx.Now().Add(2*time.Hour))
	return text, nil
}

type Tag struct {
	Key  []byte
	Tags []string
}

func (t Tag) Apply(tx *quorate.Tx) (int, error) {
	tx.Set(t.Key, []byte(strings.Join(t.Tags, "+")))
	return len(t.Tags), nil
}

type Fail struct{ How string }

func (f Fail) Apply(tx *quorate.Tx) (quorate.Value, error) {
	tx.Set([]byte("failed"), []byte(f.How))
	switch f.How {
	case "panic":
		panic("as asked")
	case "unknown":
		return tx.Call(quorate.Call{Name: "MISSING"})
	case "empty":
		tx.Set(nil, nil)
	}
	return quorate.Value{}, quorate.Errorf(quorate.Code(f.How), "as asked")
}

type Raw struct{ Key []byte }

func (r Raw) Read(view *quorate.View) (string, error) {
	value, found := view.Get(r.Key)
	_, ends := view.End(r.Key)
	return fmt.Sprintf("%q %v %v", value, found, ends), nil
}

type List struct{}

func (List) Read(view *quorate.View) (lines []string, _ error) {
	for item, cents := range prices.Range(view) {
		lines = append(lines, fmt.Sprint("price ", item, " ", cents))
	}
	for item, n := range stock.Range(view) {
		lines = append(lines, fmt.Sprint("stock ", item, " ", n))
	}
	for key, value := range view.Scan(nil, []byte{0xfe}) {
		lines = append(lines, fmt.Sprintf("raw %q %q", key, value))
	}
	return lines, nil
}

var shop = quorate.Define("shop", quorate.Write[Stock]("STOCK"), quorate.Write[Twin]("TWIN"), quorate.Write[Price]("PRICE"),
	quorate.Write[Draw]("DRAW"), quorate.Write[Tag]("TAG"), quorate.Write[Fail]("FAIL"), quorate.Read[Raw]("RAW"), quorate.Read[List]("LIST"))

func must[T any](v T, err error) T {
	check(err)
	return v
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

var (
	ctx   = context.Background()
	began = time.Now()
)

// recording is one archive.
type recording struct {
	service *quorate.Service
	work    string
	net     *memnet.Network
	nodes   []*node.Node
	calls   *os.File
	ids     int
}

func record(name string, service *quorate.Service, nodes int, fill func(*recording)) {
	r := &recording{service: service, work: filepath.Join(os.Args[1], name), net: memnet.New(), nodes: make([]*node.Node, nodes)}
	check(os.MkdirAll(r.work+"/kept", 0o700))
	r.calls = must(os.Create(r.work + "/kept/calls.jsonl"))
	fill(r)
	file := must(os.Create(filepath.Join(os.Args[2], name+".zip")))
	archive := zip.NewWriter(file)
	check(errors.Join(archive.AddFS(os.DirFS(r.work+"/kept")), archive.Close(), file.Close()))
}

// start starts a node that takes a snapshot after so many entries.
func (r *recording) start(i int, snapshotEntries uint64) {
	config := node.Config{
		Dir: fmt.Sprint(r.work, "/", i), Peer: fmt.Sprintf("n%d:7302", i), SnapshotEntries: snapshotEntries, TrailingEntries: 2, ElectionTimeout: 300 * time.Millisecond,
		Host: node.Host{Listen: r.net.Listen, Dial: r.net.Host(fmt.Sprint("n", i)).Dial, SegmentBytes: 32 << 10, Now: func() time.Time {
			return time.Date(1999, 12, 31, 23, 59, 0, 0, time.UTC).Add(time.Since(began))
		}},
	}
	for i := range r.nodes {
		config.Join = append(config.Join, fmt.Sprintf("n%d:7302", i))
	}
	r.nodes[i] = must(node.Start(r.service, config))
}

// flush closes a node with everything in its state.
func (r *recording) flush(i int) {
	check(r.nodes[i].Close(ctx))
	r.start(i, 1)
	check(r.nodes[i].Ready(ctx))
	for s := r.nodes[i].Status(ctx); s.SnapshotIndex < s.AppliedIndex; s = r.nodes[i].Status(ctx) {
		time.Sleep(10 * time.Millisecond)
	}
	check(r.nodes[i].Close(ctx))
}

// keep copies the directory of an idle or closed node.
func (r *recording) keep(i int, name string) {
	time.Sleep(100 * time.Millisecond)
	check(os.CopyFS(r.work+"/kept/"+name, os.DirFS(fmt.Sprint(r.work, "/", i))))
	s := r.nodes[i].Status(ctx)
	fmt.Println(name, "term", s.Term, "log", s.FirstIndex, s.LastIndex, "snapshot", s.SnapshotIndex)
}

// line is a line of calls.jsonl.
type line struct {
	Name  string          `json:"name"`
	Args  json.RawMessage `json:"args"`
	ID    quorate.CallID  `json:"id,omitempty"`
	Acked uint64          `json:"acked,omitempty"`
	Value json.RawMessage `json:"value"`
	Code  quorate.Code    `json:"code,omitempty"`
	// typed is the operation, if the call is made from a Go struct.
	typed any
}

func query(name, format string, args ...any) line {
	return line{Name: name, Args: fmt.Appendf(nil, format, args...)}
}

func (r *recording) write(name, format string, args ...any) line {
	l := query(name, format, args...)
	r.ids++
	l.ID = quorate.CallID(fmt.Sprint("id-", r.ids))
	return l
}

func (r *recording) callOf(l line) quorate.Call {
	call := quorate.Call{Name: l.Name, ID: l.ID, Settled: l.Acked}
	op, _ := quorate.Engine().Lookup(r.service, call)
	call.Args = must(quorate.Engine().ArgsFromJSON(op, l.Args))
	if l.typed != nil {
		call.Args = must(quorate.NewCall(l.typed)).Args
	}
	must(quorate.Engine().Check(r.service, call))
	return call
}

// do executes calls in one entry, and records them with their answers.
func (r *recording) do(i int, lines ...line) {
	var calls []quorate.Call
	for _, l := range lines {
		calls = append(calls, r.callOf(l))
	}
	for n, reply := range r.nodes[i].Execute(ctx, calls) {
		if e, ok := errors.AsType[*quorate.Error](reply.Err); ok {
			if e.Code == quorate.Unavailable {
				panic(e)
			}
			lines[n].Code, reply.Value = e.Code, e.Value
		}
		lines[n].Value = must(reply.Value.AppendJSON(nil))
		check(json.NewEncoder(r.calls).Encode(lines[n]))
	}
}

func main() {
	record("kv", kv.Service, 1, recordKV)
	record("shop", shop, 1, recordShop)
	record("twins", shop, 1, recordTwins)
	record("three", kv.Service, 3, recordThree)
}

func recordKV(r *recording) {
	const keys = 12
	random := rand.New(rand.NewPCG(1, 2))
	commands := []string{ // A and B are keys, N is a number
		`PUT {"key":A,"value":N}`, `PUT {"key":A,"value":"N"}`, `PUT {"key":A,"value":""}`, `PUT {"key":A,"value":0,"ttl":7200000}`,
		`PUT {"key":A,"value":-N,"keepttl":true}`, `GETPUT {"key":A,"value":"vN"}`, `CAS {"key":A,"value":N}`, `CAS {"key":A,"value":N,"expect":0}`,
		`INC {"key":A}`, `INC {"key":A,"value":0}`, `INC {"key":A,"value":N,"text":true}`, `INCFLOAT {"key":A,"value":0.N}`,
		`MPUT {"pairs":[A,N,B,"N"]}`, `MPUT {"nx":true,"pairs":[A,"x"]}`, `MDELETE {"keys":[A,B]}`, `DELETE {"key":A}`, `GETDEL {"key":A}`,
		`APPEND {"key":A,"value":"N"}`, `SETRANGE {"key":A,"offset":2,"value":"s"}`, `RENAME {"key":A,"to":B}`, `COPY {"key":A,"to":B,"replace":true}`,
		`EXPIRE {"key":A,"ttl":3600N,"gt":true}`, `EXPIRE {"key":A,"ttl":1}`, `PERSIST {"key":A}`, `GETEX {"key":A,"ttl":2}`,
		`TXN {"if":[{"exists":{"keys":[A]},"equals":1}],"then":[{"mput":{"pairs":[B,N]}},{"inc":{"key":A}}],"else":[{"mdelete":{"keys":[B]}},{"mget":{"keys":[A,B]}}]}`,
	}
	number := uint64(0)
	for half := range 2 {
		r.start(0, 0)
		check(r.nodes[0].Ready(ctx))
		r.do(0, r.write("PUT", `{"key":"a flushed key","value":1}`), r.write("FLUSH", `{"after":"k5"}`), r.write("PUT", `{"key":"after two hours %d","value":1,"ttl":7200000}`, half))
		for round := range 2 * len(commands) {
			var lines []line
			for _, command := range []string{commands[round%len(commands)], commands[random.IntN(len(commands))]} {
				name, args, _ := strings.Cut(command, " ")
				a := random.IntN(keys)
				args = strings.NewReplacer("A", fmt.Sprintf(`"k%d"`, a), "B", fmt.Sprintf(`"k%d"`, (a+1+random.IntN(keys-1))%keys), "N", fmt.Sprint(100+random.IntN(900))).Replace(args)
				lines = append(lines, r.write(name, "%s", args))
			}
			// Whether the lock is free depends on a fraction of a millisecond.
			r.do(0, append(lines, r.write("PUT", `{"key":"lock","value":%d,"nx":true,"ttl":1}`, round))...)
		}
		typed := r.write("INC", `{"key":"typed"}`)
		typed.typed = kv.Inc{Key: "typed", By: 1}
		r.do(0, typed, typed)
		// A session, of which only the last calls are not acknowledged.
		for n := range 40 {
			number++
			l := query("MPUT", `{"pairs":["session",%d]}`, number)
			l.ID, l.Acked = quorate.CallID(fmt.Sprintf("s%d#%d", half, n+1)), uint64(min(n+1, 36))
			if n+1 >= 36 {
				r.do(0, l)
			} else {
				check(r.nodes[0].Execute(ctx, []quorate.Call{r.callOf(l)})[0].Err)
			}
		}
		// This one arrives late, and is refused.
		late := query("PUT", `{"key":"late","value":1}`)
		late.ID, late.Acked = quorate.CallID(fmt.Sprintf("s%d#2", half)), 1
		r.do(0, late)
		if half == 0 {
			r.flush(0)
		}
	}
	r.do(0, query("SCAN", `{"values":true}`), query("SIZE", `{"expiring":true}`))
	for k := range keys {
		r.do(0, query("VERSION", `{"key":"k%d"}`, k))
	}
	r.do(0, query("VERSION", `{"key":"after two hours 0"}`), query("VERSION", `{"key":"session"}`))
	r.keep(0, "killed")
	check(r.nodes[0].Close(ctx))
}

func recordShop(r *recording) {
	var rawKeys []string
	for half := range 2 {
		r.start(0, 0)
		check(r.nodes[0].Ready(ctx))
		typed := r.write("STOCK", `{"item":"zero %d"}`, half)
		typed.typed = Stock{Item: fmt.Sprint("zero ", half)}
		r.do(0, r.write("STOCK", `{"item":"nails"}`), r.write("STOCK", `{"item":"bolts","n":-300}`), typed)
		r.do(0, r.write("PRICE", `{"item":"free %d","cents":0,"hours":2}`, half), r.write("PRICE", `{"item":"nails","cents":%d,"hours":3}`, 5+half))
		// Raw keys that resemble those of tables and of kv, and the longest one.
		for _, key := range []string{"plain", "\x00", "prices\x00", "kv\x00", "\xff\x02\x00", "\xffother\x00", "\xfe", strings.Repeat("k", quorate.KeyBytesMax-2)} {
			for _, end := range []string{"d", "t"} {
				rawKeys = append(rawKeys, string(must(json.Marshal(map[string][]byte{"base64": fmt.Append(nil, key+end, half)}))))
			}
			r.do(0, r.write("DRAW", `{"key":%s}`, rawKeys[len(rawKeys)-2]), r.write("TAG", `{"key":%s,"tags":["\u0001","","7"]}`, rawKeys[len(rawKeys)-1]))
		}
		r.do(0, r.write("TAG", `{"key":"no tags %d"}`, half), r.write("TXN", `{"then":[{"tag":{"key":"in txn %d","tags":["a","b"]}},{"draw":{"key":"x"}},{"draw":{"key":"y"}}]}`, half))
		for _, how := range []string{"panic", "unknown", "empty", "invalid", "internal", "overloaded"} {
			r.do(0, r.write("FAIL", `{"how":%q}`, how))
		}
		if half == 0 {
			r.flush(0)
		}
	}
	r.do(0, query("LIST", `{}`))
	for _, key := range rawKeys {
		r.do(0, query("RAW", `{"key":%s}`, key))
	}
	r.keep(0, "killed")
	r.flush(0)
	r.keep(0, "closed")
}

func recordTwins(r *recording) {
	r.start(0, 0)
	check(r.nodes[0].Ready(ctx))
	r.do(0, r.write("PRICE", `{"item":"nails","cents":5,"hours":2}`), r.write("TWIN", `{"item":"nails"}`), r.write("TWIN", `{"item":"bolts"}`))
	r.do(0, query("LIST", `{}`))
	r.keep(0, "log")
	r.flush(0)
	r.keep(0, "state")
}

func recordThree(r *recording) {
	leaderOf := func(among ...int) int {
		for ; ; time.Sleep(10 * time.Millisecond) {
			for _, i := range among {
				if r.nodes[i].Status(ctx).Role == node.Leader {
					check(r.nodes[i].Ready(ctx))
					return i
				}
			}
		}
	}
	// strand cuts a leader off, and gives it an entry that no other node gets.
	strand := func(i int, key string) {
		for other := range r.nodes {
			r.net.Cut(fmt.Sprint("n", i), fmt.Sprint("n", other))
		}
		short, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
		defer cancel()
		r.nodes[i].Execute(short, []quorate.Call{r.callOf(query("PUT", `{"key":%q,"value":1}`, key))})
	}
	for i := range r.nodes {
		r.start(i, 8)
	}
	first := leaderOf(0, 1, 2)
	second, third := (first+1)%3, (first+2)%3
	check(r.nodes[third].Ready(ctx))
	r.keep(third, "early")
	check(r.nodes[third].Close(ctx))
	r.do(first, r.write("PUT", `{"key":"lease","value":1,"ttl":7200000}`))
	for r.nodes[first].Status(ctx).FirstIndex < 8 {
		r.do(first, r.write("INC", `{"key":"hits"}`))
		time.Sleep(50 * time.Millisecond)
	}
	r.start(third, 1000)
	check(r.nodes[third].Ready(ctx))
	r.do(first, r.write("INC", `{"key":"hits"}`))
	time.Sleep(100 * time.Millisecond)
	// The third node is stopped for a moment, so that the second one leads next.
	check(r.nodes[third].Close(ctx))
	r.do(first, r.write("INC", `{"key":"hits"}`))
	strand(first, "deposed")
	r.keep(first, "deposed")
	r.start(third, 1000)
	leaderOf(second)
	r.do(second, r.write("INC", `{"key":"hits"}`), r.write("MPUT", `{"pairs":["a",1,"b",2]}`))
	r.do(second, query("MGET", `{"keys":["hits","lease","a","b","deposed"]}`), query("VERSION", `{"key":"hits"}`))
	strand(second, "newest")
	r.keep(second, "newest")
	r.keep(third, "behind")
}
