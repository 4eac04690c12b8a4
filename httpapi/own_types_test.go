//go:build long || race

package httpapi_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"math/big"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/httpapi"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/rowtool"
	"github.com/quorate/quorate/internal/sys/platform"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/internal/test/memnet"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/respapi"
	"github.com/quorate/quorate/values"
)

// cents is written as 12.34.
type cents int64

func (c cents) MarshalJSON() ([]byte, error) {
	if c < 0 {
		return nil, errors.New("it is negative")
	}
	return fmt.Appendf(nil, "%d.%02d", c/100, c%100), nil
}

func (c *cents) UnmarshalJSON(raw []byte) error {
	f, err := strconv.ParseFloat(string(raw), 64)
	*c = cents(math.Round(f * 100))
	return err
}

// money has the same member in its JSON and in its plain form, in different units.
type money struct{ Amount int64 }

func (m money) MarshalJSON() ([]byte, error) {
	return json.Marshal(map[string]cents{"amount": cents(m.Amount)})
}

func (m *money) UnmarshalJSON(raw []byte) error {
	var own struct{ Amount cents }
	err := json.Unmarshal(raw, &own)
	m.Amount = int64(own.Amount)
	return err
}

type lease struct {
	Fee   money
	Bytes *big.Int
	Token string `json:"-" quorate:"store"`
	Lost  string `json:"-" quorate:"-"`
}

var (
	leases       = quorate.NewTable[netip.Addr, lease]("leases")
	leaseService = quorate.Define("leases", leases, quorate.Write[Lease]("LEASE", ""), quorate.Read[Fee]("FEE", ""), quorate.Watch(leases, "LEASES", ""))
	leased       = netip.MustParseAddr("10.0.0.9")
)

type Lease struct {
	Addr   netip.Addr
	Token  string `json:"-" quorate:"store"`
	Fee    cents
	Labels map[string]string `json:"labels,omitempty"`
}

func (l Lease) Apply(tx *quorate.Tx) (lease, error) {
	row := lease{Fee: money{int64(l.Fee)}, Bytes: new(big.Int).Lsh(big.NewInt(1), 70), Token: l.Token}
	leases.Put(tx, l.Addr, row)
	return row, nil
}

type Fee struct{ Addr netip.Addr }

func (f Fee) Read(view *quorate.View) (cents, error) {
	row, _ := leases.Get(view, f.Addr)
	return cents(row.Fee.Amount), nil
}

const shownLease = `{"fee":{"amount":12.34},"bytes":1180591620717411303424}`

func TestOwnTypes_OnANode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		network, ctx := memnet.New(), t.Context()
		config := node.Config{Dir: "data", Peer: "n:1", Alone: true, Log: slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))}
		config.Listen, config.Dial = network.Listen, network.Host("n").Dial
		n, err := node.Open(ctx, leaseService, platform.With(config, platform.Platform{FS: vfs.NewMem()}))
		if err != nil {
			t.Fatal(err)
		}
		defer func() {
			n.Close(ctx)
			if strings.Contains(log.String(), "field") {
				t.Errorf("the log has %s", &log)
			}
		}()
		if row, err := quorate.Do(ctx, n, Lease{Addr: leased, Token: "s3cret", Fee: 1234}); err != nil || row.Token != "s3cret" || row.Fee.Amount != 1234 {
			t.Errorf("a Go caller gets %+v: %v", row, err)
		}
		handler := httpapi.New(httpapi.Config{Executor: n, View: n.View}).Handler()
		for _, c := range []struct{ request, id, body, want string }{
			{"POST /lease", "a", `{"addr":"10.0.0.10","fee":12.34}`, `{"value":` + shownLease},
			// The cached reply. A fingerprint takes an empty map for a missing one.
			{"POST /lease", "a", `{"addr":"10.0.0.10","fee":12.34,"labels":{}}`, `{"value":` + shownLease},
			{"POST /lease", "b", `{"addr":"10.0.0.10","fee":12.34,"labels":{}}`, `{"value":` + shownLease},
			{"POST /lease", "b", `{"addr":"10.0.0.10","fee":12.34}`, `{"value":` + shownLease},
			{"POST /lease", "", `{"addr":"10.0.0.10","fee":1,"token":"t"}`, `field \"token\" is not known`},
			{"POST /lease", "", `{"addr":"10.0.0","fee":1}`, `field \"addr\" is not a valid netip.Addr`},
			{"POST /txn", "", `{"if":[{"fee":{"addr":"10.0.0.9"},"equals":12.34}],"then":[{"fee":{"addr":"10.0.0.9"}}]}`, `{"held":true,"results":[{"value":12.34}]}`},
			{"GET /v1/leases?follow=false", "", "", `[{"key":"10.0.0.9","row":` + shownLease + `},{"key":"10.0.0.10"`},
			{"GET /v1/tables/leases", "", "", `[{"table":"leases","key":"10.0.0.9","row":` + shownLease},
			{"POST /lease", "", `{"addr":"::1","fee":-1}`, `{"value":{"fee":"(the marshaler of httpapi_test.money has failed)","bytes":1`},
			{"GET /v1/tables/leases", "", "", `"key":"::1","row":{"fee":"(the marshaler`},
		} {
			method, path, _ := strings.Cut(c.request, " ")
			local := context.WithValue(ctx, http.LocalAddrContextKey, &net.TCPAddr{IP: net.IPv6loopback})
			r, w := httptest.NewRequestWithContext(local, method, path, strings.NewReader(c.body)), httptest.NewRecorder()
			if c.id != "" {
				r.Header.Set("Idempotency-Key", c.id)
			}
			if handler.ServeHTTP(w, r); !strings.Contains(w.Body.String(), c.want) {
				t.Errorf("%s %s:\ngot  %swant %s", c.request, c.body, w.Body, c.want)
			}
		}
		call, _ := leaseService.ParseCall("FEE", []byte(`{"addr":"10.0.0.9"}`))
		reply := n.Execute(ctx, []quorate.Call{call})[0]
		if text, err := json.Marshal(reply.Value); string(text) != "12.34" || reply.Value.Int() != 1234 {
			t.Errorf("an API of the program gets %s (%v), and the integer %d", text, err, reply.Value.Int())
		}
		call, _ = leaseService.ParseCall("TXN", []byte(`{"then":[{"fee":{"addr":"10.0.0.9"}}]}`))
		if results := respapi.Answer(n.Execute(ctx, []quorate.Call{call})[0]).List()[3]; results.List()[0].List()[1].Text() != "12.34" {
			t.Errorf("in the Redis protocol a transaction has the results %v", results)
		}
		for _, equals := range []any{cents(1234), values.Int(1234)} {
			txn := kv.Txn{If: []kv.Condition{{Query: Fee{leased}, Equals: equals}}, Then: []any{Lease{Addr: leased, Token: "t", Fee: 1234}}}
			var row lease
			if result, err := txn.Do(ctx, n); err != nil || !result.Held || result.Results[0].Value.Into(&row) != nil || row.Token != "t" || row.Fee.Amount != 1234 {
				t.Errorf("a transaction from Go has the result %+v: %v", result, err)
			}
		}
	})
}

func TestOwnTypes_WriteResult(t *testing.T) {
	w := httptest.NewRecorder()
	if httpapi.WriteResult(w, lease{Fee: money{1234}, Token: "s3cret"}, nil); w.Body.String() != `{"value":{"fee":{"amount":12.34},"bytes":null}}`+"\n" {
		t.Errorf("the answer is %s", w.Body)
	}
}

func TestOwnTypes_ExportAndImport(t *testing.T) {
	const (
		plain  = `{"table":"leases","key":"10.0.0.1","row":{"fee":{"amount":1234}}}`
		own    = `{"table":"leases","own_json":true,"key":"10.0.0.1","row":{"fee":{"amount":12.34},"bytes":null}}`
		whole  = `{"table":"leases","own_json":true,"key":"10.0.0.1","row":{"fee":{"amount":12}}}`
		hidden = `{"table":"leases","own_json":true,"key":"10.0.0.1","stored_row":"AQAAAXQ="}`
		beside = `{"table":"leases","own_json":true,"key":"10.0.0.1","row":{"fee":{"amount":0.00},"bytes":null},"stored_row":"AQAAAXQ=","row_sum":"ebb5d893"}`
	)
	for line, want := range map[string]string{plain: own, own: own, whole: strings.Replace(own, "12.34", "12.00", 1), hidden: beside, beside: beside} {
		state := inmem.New(leaseService).Data
		tx := bridge.NewTx(leaseService, state, core.ApplyContext{})
		var got string
		err := errors.Join(rowtool.ImportRow(bridge.Handle(&tx.View), []byte(line)), rowtool.ExportRows(bridge.Handle(&tx.View), func(line []byte) error {
			got += string(line)
			return nil
		}))
		if before, _, hasShape := strings.Cut(got, `,"note":{"shape":`); hasShape != (want == beside) {
			t.Errorf("only a line without names needs the shape: %s", got)
		} else if hasShape {
			got = before + "}\n"
		}
		if err != nil || got != want+"\n" {
			t.Errorf("%s is exported as %s: %v", line, got, err)
		}
		if row, _ := leases.Get(tx, netip.MustParseAddr("10.0.0.1")); line == hidden && row.Token != "t" {
			t.Errorf("the hidden field is imported as %q", row.Token)
		}
	}
}
