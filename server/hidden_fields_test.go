package server_test

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"sync"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/client"
	"github.com/quorate/quorate/httpapi"
	"github.com/quorate/quorate/internal/test/seeds"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/server"
	"github.com/quorate/quorate/values"
)

const secret = "~s3cret~s3cret~"

type (
	// card shows the length of its hidden number.
	card struct {
		Brand  string
		Number string `json:"-" quorate:"store"`
	}
	Credentials struct {
		Login string
		Hash  []byte `json:"-" quorate:"store"`
	}
	wallet struct {
		Credentials
		Cards  map[string][]*card
		Spare  [2]Credentials
		Tokens []string `json:"-" quorate:"store"`
	}
	// The operations with a seed return randomValue of it, as a result and as the data of an error.
	randomRead  struct{ Seed uint64 }
	randomWrite struct{ Seed uint64 }
	randomFail  struct{ Seed uint64 }
	getWallet   struct{}
	saveWallet  struct{ Wallet *wallet }
)

func (c card) MarshalJSON() ([]byte, error) {
	return json.Marshal(map[string]any{"brand": c.Brand, "digits": len(c.Number)})
}

// randomType returns a struct with a hidden field, and with such structs inside.
func randomType(r *rand.Rand, depth int) reflect.Type {
	leaves := []reflect.Type{reflect.TypeFor[string](), reflect.TypeFor[[]byte]()}
	var fields []reflect.StructField
	hidden := r.IntN(3)
	for i := range 3 {
		t := leaves[r.IntN(len(leaves))]
		if depth > 0 && r.IntN(2) == 0 {
			t = randomType(r, depth-1)
		}
		t = []reflect.Type{t, reflect.PointerTo(t), reflect.SliceOf(t), reflect.ArrayOf(2, t), reflect.MapOf(leaves[0], t)}[r.IntN(5)]
		f := reflect.StructField{Name: fmt.Sprint("F", i), Type: t}
		if i == hidden || r.IntN(4) == 0 {
			f.Tag = `json:"-" quorate:"store"`
		}
		fields = append(fields, f)
	}
	return reflect.StructOf(fields)
}

// fill sets each text in v: to inHidden in a hidden field, and otherwise to text.
func fill(v reflect.Value, text, inHidden string) {
	switch v.Kind() {
	case reflect.String:
		v.SetString(text)
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem(), text, inHidden)
	case reflect.Map:
		element := reflect.New(v.Type().Elem()).Elem()
		fill(element, text, inHidden)
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(reflect.ValueOf(text), element)
	case reflect.Slice:
		if v.Type().Elem().Kind() == reflect.Uint8 {
			v.SetBytes([]byte(text))
			return
		}
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0), text, inHidden)
	case reflect.Array:
		fill(v.Index(0), text, inHidden)
		fill(v.Index(1), text, inHidden)
	case reflect.Struct:
		for f, field := range v.Fields() {
			if f.Tag.Get("json") != "-" {
				fill(field, text, inHidden)
			} else if inHidden != "" {
				fill(field, inHidden, inHidden)
			}
		}
	}
}

func filled(t reflect.Type, inHidden string) any {
	v := reflect.New(t).Elem()
	fill(v, "shown", inHidden)
	return v.Interface()
}

func randomValue(seed uint64, inHidden string) any {
	return filled(randomType(rand.New(rand.NewPCG(seed, 0)), 2), inHidden)
}

var (
	wallets   = quorate.NewTable[string, wallet]("wallets")
	errHidden = quorate.Errorf(quorate.CodeConflict, "refused")
	hiding    = quorate.Define("hiding", wallets, quorate.Watch(wallets, "WALLETS", ""), quorate.Read[randomRead]("READ", ""),
		quorate.Write[randomWrite]("WRITE", ""), quorate.Write[randomFail]("FAIL", ""), quorate.Read[getWallet]("WALLET", ""), quorate.Write[saveWallet]("SAVE", ""))
)

func (o randomRead) Read(*quorate.View) (quorate.Value, error) {
	return values.Of(randomValue(o.Seed, secret))
}

func (o randomWrite) Apply(tx *quorate.Tx) (quorate.Value, error) {
	return randomRead(o).Read(&tx.View)
}

func (o randomFail) Apply(*quorate.Tx) (bool, error) {
	return false, errHidden.With(randomValue(o.Seed, secret))
}

func (getWallet) Read(view *quorate.View) (wallet, error) {
	w, _ := wallets.Get(view, "ann")
	return w, nil
}

func (o saveWallet) Apply(tx *quorate.Tx) (wallet, error) {
	if o.Wallet != nil {
		wallets.Put(tx, "ann", *o.Wallet)
	}
	return getWallet{}.Read(&tx.View)
}

// wiretap has all bytes that clients have received.
type wiretap struct {
	mu       sync.Mutex
	received []byte
}

func (w *wiretap) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.received = append(w.received, p...)
	return len(p), nil
}

// check fails the test if the secret was received, as text or in base64 at any offset.
func (w *wiretap) check(t *testing.T) {
	t.Helper()
	w.mu.Lock()
	defer w.mu.Unlock()
	for offset := range 3 {
		for _, form := range []string{secret, base64.StdEncoding.EncodeToString([]byte(secret[offset : offset+12]))} {
			if at := bytes.Index(w.received, []byte(form)); at >= 0 {
				t.Fatalf("a client has received %q", w.received[max(0, at-200):at+len(form)])
			}
		}
	}
}

type tappedConn struct {
	net.Conn
	tap *wiretap
}

func (c tappedConn) Read(p []byte) (int, error) { return io.TeeReader(c.Conn, c.tap).Read(p) }

// hidingNode is a server of the service hiding, and tapped clients of its ports.
type hidingNode struct {
	running
	t       *testing.T
	tap     *wiretap
	config  server.Config
	client  *client.Client
	routes  *http.ServeMux
	gateway http.Handler
}

func startHiding(t *testing.T, tap *wiretap) (nodes []hidingNode) {
	configs := []server.Config{onLoopback(t), onLoopback(t)}
	for _, config := range configs {
		config.Node.Alone, config.Node.Join = false, []string{configs[0].Node.Peer, configs[1].Node.Peer}
		config.HTTP, config.RESP = testkit.FreeAddr(t), testkit.FreeAddr(t)
		nodes = append(nodes, hidingNode{running: startService(t, hiding, config), t: t, tap: tap, config: config, routes: http.NewServeMux()})
	}
	nodes[0].found(t)
	for i := range nodes {
		n := &nodes[i]
		n.ready(t)
		var err error
		n.client, err = client.Open(hiding, client.Config{Addrs: []string{n.config.RESP}, Dial: func(ctx context.Context, _ string) (net.Conn, error) {
			conn, err := new(net.Dialer).DialContext(ctx, "tcp", n.config.RESP) // only this node
			return tappedConn{conn, tap}, err
		}})
		must(t, err)
		t.Cleanup(func() { _ = n.client.Close() })
		routes := httpapi.NewRoutes(n.routes, n.Server)
		httpapi.Handle[getWallet](routes, "GET /wallet", nil)
		httpapi.Handle[randomFail](routes, "POST /fail/{seed}", nil)
		n.gateway = httpapi.New(httpapi.Config{Service: hiding, Executor: n.client}).Handler()
	}
	return nodes
}

// want checks that an answer has a text.
func (n hidingNode) want(answer []byte, text string) {
	n.t.Helper()
	if _, _ = n.tap.Write(answer); !bytes.Contains(answer, []byte(text)) {
		n.t.Fatalf("the answer %q lacks %s", answer, text)
	}
}

func (n hidingNode) overHTTP(method, path, body string) []byte {
	r, err := http.NewRequestWithContext(n.t.Context(), method, "http://"+n.config.HTTP+path, strings.NewReader(body))
	must(n.t, err)
	r.Close = true
	response, err := http.DefaultClient.Do(r)
	must(n.t, err)
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	must(n.t, err)
	return answer
}

func (n hidingNode) overRedis(line string) []byte {
	conn, err := net.Dial("tcp", n.config.RESP)
	must(n.t, err)
	defer conn.Close()
	_, err = io.WriteString(conn, line+"\r\nQUIT\r\n")
	must(n.t, err)
	answer, err := io.ReadAll(conn)
	must(n.t, err)
	return answer
}

func (n hidingNode) through(handler http.Handler, method, path, body string) []byte {
	w := httptest.NewRecorder()
	handler.ServeHTTP(w, request(method, path, body))
	return w.Body.Bytes()
}

// checkRandom makes the calls with a seed in Go. Their hidden fields must have the text inHidden.
func checkRandom(t *testing.T, on quorate.Executor, seed uint64, inHidden string) {
	t.Helper()
	ctx, want := t.Context(), randomValue(seed, inHidden)
	read, err := quorate.Ask(ctx, on, randomRead{seed})
	must(t, err)
	written, err := quorate.Do(ctx, on, randomWrite{seed}, quorate.Once(quorate.CallID(fmt.Sprint("cached ", seed))))
	must(t, err)
	_, failure := quorate.Do(ctx, on, randomFail{seed})
	ran, err := kv.Txn{Then: []any{randomWrite{seed}, randomFail{seed}}, Each: true}.Do(ctx, on)
	must(t, err)
	dataOf := func(err error) quorate.Value {
		e, _ := errors.AsType[*quorate.Error](err)
		return e.Value
	}
	for i, v := range []quorate.Value{read, written, dataOf(failure), ran.Results[0].Value, dataOf(ran.Results[1].Err)} {
		got := reflect.New(reflect.TypeOf(want))
		if err := v.Into(got.Interface()); err != nil || !reflect.DeepEqual(got.Elem().Interface(), want) {
			t.Fatalf("seed %d, value %d through %T:\ngot  %+v, %v\nwant %+v", seed, i, on, got.Elem(), err, want)
		}
	}
}

// checkWallet is checkRandom for the stored wallet.
func checkWallet(t *testing.T, on quorate.Executor, inHidden string) {
	t.Helper()
	read, err := quorate.Ask(t.Context(), on, getWallet{})
	must(t, err)
	written, err := quorate.Do(t.Context(), on, saveWallet{})
	must(t, err)
	for changes, err := range wallets.Watch(t.Context(), on, 0) {
		must(t, err)
		want := filled(reflect.TypeFor[wallet](), inHidden).(wallet)
		if got := []wallet{read, written, *changes.Rows[0].Row}; !reflect.DeepEqual(got, []wallet{want, want, want}) {
			t.Errorf("through %T:\ngot  %+v\nwant %+v", on, got, want)
		}
		break
	}
}

func TestHiddenField_ReachesTheProcessOfEachNode_AndNoPort(t *testing.T) {
	tap := new(wiretap)
	nodes := startHiding(t, tap)
	r := seeds.Random(t)
	for range testkit.Size(10, 200) {
		seed := r.Uint64N(1 << 50)
		body := fmt.Sprintf(`{"seed":%d}`, seed)
		for _, n := range nodes {
			checkRandom(t, n.client, seed, "") // first, so that a client's call has cached the reply
			checkRandom(t, n.Server, seed, secret)
			for _, name := range []string{"read", "write"} {
				n.want(n.overHTTP("POST", "/"+name, body), `"value":{`)
				n.want(n.overRedis(fmt.Sprint(name, " ", seed)), "*")
			}
			n.want(n.overHTTP("POST", "/fail", body), `"value":{`)
			n.want(n.overHTTP("POST", "/txn", `{"each":true,"then":[{"write":`+body+`},{"fail":`+body+`}]}`), `"code":"conflict","value":{`)
			n.want(n.overRedis(fmt.Sprint("fail ", seed)), "refused")
			n.want(n.through(n.routes, "POST", fmt.Sprint("/fail/", seed), ""), `"value":{`)
		}
		tap.check(t)
	}

	whole := filled(reflect.TypeFor[wallet](), secret).(wallet)
	marshaled := fmt.Sprintf(`"digits":%d`, len(secret))
	for _, n := range nodes {
		_, err := quorate.Do(t.Context(), n.Server, saveWallet{&whole})
		must(t, err)
		_, err = quorate.Do(t.Context(), n.client, saveWallet{&wallet{Spare: whole.Spare}})
		wantError(t, err, "sets the hidden field Hash")
		_, err = kv.Txn{Then: []any{saveWallet{&wallet{Cards: whole.Cards}}}}.Do(t.Context(), n.client)
		wantError(t, err, "sets the hidden field Number")
		n.want(n.overHTTP("POST", "/save", `{"wallet":{"login":"","spare":[{"login":""},{"login":""}],"tokens":["t"]}}`), "is not known")

		checkWallet(t, n.Server, secret)
		checkWallet(t, n.client, "")
		for _, name := range []string{"wallet", "save"} {
			n.want(n.overHTTP("POST", "/"+name, "{}"), marshaled)
			n.want(n.overRedis(name), marshaled)
			n.want(n.through(n.gateway, "POST", "/"+name, "{}"), marshaled)
		}
		n.want(n.through(n.gateway, "POST", "/txn", `{"then":[{"save":{}}]}`), marshaled)
		n.want(n.through(n.routes, "GET", "/wallet", ""), marshaled)
		n.want(n.overHTTP("GET", "/v1/wallets?follow=false", ""), marshaled)
		n.want(n.through(n.gateway, "GET", "/v1/wallets?follow=false", ""), marshaled)
	}
	tap.check(t)
}
