// Package owntypes_test uses the types of popular libraries in a service, through every API.
package owntypes_test

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/google/uuid"
	"github.com/redis/go-redis/v9"
	"github.com/shopspring/decimal"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/apipb"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/client"
	"github.com/quorate/quorate/httpapi"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/rowtool"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/respapi"
	"github.com/quorate/quorate/values"
)

var _ = values.Register("apipb.Method as protobuf",
	func(m *apipb.Method) ([]byte, error) { return proto.MarshalOptions{Deterministic: true}.Marshal(m) },
	func(stored []byte) (*apipb.Method, error) {
		m := new(apipb.Method)
		return m, proto.Unmarshal(stored, m)
	})

var _ = values.RegisterJSON(
	func(m *apipb.Method) ([]byte, error) { return protojson.Marshal(m) },
	func(raw []byte) (*apipb.Method, error) {
		m := new(apipb.Method)
		return m, protojson.Unmarshal(raw, m)
	})

// Order is a row, and the command that stores it.
type Order struct {
	ID       uuid.UUID
	Price    decimal.Decimal
	Method   *apipb.Method
	Parent   uuid.NullUUID
	Discount decimal.NullDecimal
	Parts    map[uuid.UUID]decimal.Decimal
}

var (
	orders  = quorate.NewTable[uuid.UUID, Order]("orders")
	byPrice = quorate.NewIndex(orders, "by_price", func(_ uuid.UUID, o Order) (decimal.Decimal, bool) { return o.Price, true })
	service = quorate.Define("shop", byPrice, quorate.Write[Order]("ORDER", ""), quorate.Read[Find]("FIND", ""))
)

func (o Order) Apply(tx *quorate.Tx) (Order, error) {
	orders.Put(tx, o.ID, o)
	return o, nil
}

type Find struct{ Price decimal.Decimal }

func (f Find) Read(view *quorate.View) (Order, error) {
	_, order, _ := byPrice.Get(view, f.Price)
	return order, nil
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func TestLibraryTypes_ReadAndSentBack_AreUnchanged(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Timeout)
	defer cancel()
	db, listener := inmem.New(service), must(net.Listen("tcp", "127.0.0.1:0"))
	server := respapi.New(respapi.Config{Executor: db})
	go server.Serve(listener)
	defer server.Shutdown(ctx)
	goClient := must(client.Open(service, client.Config{Addrs: []string{listener.Addr().String()}}))
	defer goClient.Close()
	redisClient := redis.NewClient(&redis.Options{Addr: listener.Addr().String(), ReadTimeout: -1})
	defer redisClient.Close()

	id := uuid.MustParse("f47ac10b-58cc-4372-a567-0e02b2c3d479")
	order := Order{
		ID: id, Price: decimal.RequireFromString("12345678901234567890.25"), Method: &apipb.Method{Name: "Buy", RequestStreaming: true},
		Parent: uuid.NullUUID{UUID: id, Valid: true}, Parts: map[uuid.UUID]decimal.Decimal{id: decimal.New(15, -1)},
	}
	must(quorate.Do(ctx, db, order))
	first := maps.Clone(db.Data)
	unchanged := func(api string) {
		t.Helper()
		if !maps.Equal(db.Data, first) {
			t.Errorf("%s has changed the state:\n%q\nwant\n%q", api, fmt.Sprint(db.Data), fmt.Sprint(first))
		}
		db.Data = maps.Clone(first)
	}

	found := must(quorate.Ask(ctx, goClient, Find{decimal.RequireFromString("12345678901234567890.250")}))
	if found.ID != id || !found.Price.Equal(order.Price) || !proto.Equal(found.Method, order.Method) {
		t.Errorf("the Go client gets %v", found)
	}
	must(quorate.Do(ctx, goClient, found))
	unchanged("the Go client")

	post := func(path, body string) string {
		w := httptest.NewRecorder()
		httpapi.New(httpapi.Config{Executor: db}).Handler().ServeHTTP(w, httptest.NewRequest("POST", "http://127.0.0.1"+path, strings.NewReader(body)))
		var answer struct{ Value json.RawMessage }
		if err := json.Unmarshal(w.Body.Bytes(), &answer); err != nil || w.Code != 200 {
			t.Fatalf("%s %s: %s", path, body, w.Body)
		}
		return string(answer.Value)
	}
	shown := post("/find", `{"price":12345678901234567890.25}`)
	want := fmt.Sprintf(`{"id":"%s","price":"12345678901234567890.25","method":{"name":"Buy","requestStreaming":true},"parent":"%[1]s","discount":null,"parts":{"%[1]s":"1.5"}}`, id)
	if strings.ReplaceAll(shown, " ", "") != want { // protojson adds spaces at random
		t.Errorf("HTTP answers %s, want %s", shown, want)
	}
	post("/order", shown)
	unchanged("HTTP")
	numbers := string(must(json.Marshal([16]byte(id))))
	if _, err := service.ParseCall("ORDER", []byte(strings.Replace(shown, `"`+id.String()+`"`, numbers, 1))); quorate.CodeOf(err) != quorate.CodeInvalid {
		t.Errorf("a UUID as 16 numbers: %v", err)
	}

	fields := must(redisClient.Do(ctx, "FIND", order.Price.String()).Result()).(map[any]any)
	must(redisClient.Do(ctx, "ORDER", fields["id"], fields["price"], fields["method"], fields["parent"], "null", fmt.Sprintf(`{"%s":"1.5"}`, id)).Result())
	unchanged("the Redis protocol")

	var lines [][]byte
	must(0, rowtool.ExportRows(bridge.Handle(bridge.NewView(service, db.Data, core.ApplyContext{})), func(line []byte) error {
		lines = append(lines, slices.Clone(line))
		return nil
	}))
	db.Data = inmem.New(service).Data
	must(0, rowtool.ImportRow(bridge.Handle(&bridge.NewTx(service, db.Data, core.ApplyContext{}).View), lines[0]))
	unchanged("export and import")
	if strings.Contains(string(lines[0]), "stored_") {
		t.Errorf("the export is not readable: %s", lines[0])
	}
}
