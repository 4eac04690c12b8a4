package httpapi_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/httpapi"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/internal/test/sample"
	"github.com/quorate/quorate/internal/types/jsonschema"
	"github.com/quorate/quorate/kv"
)

// mailbox has only an unmarshaler, and tariff only a marshaler.
type (
	mailbox string
	tariff  int
)

func (m *mailbox) UnmarshalText(text []byte) error {
	if *m = mailbox(bytes.ToLower(text)); !bytes.Contains(text, []byte("@")) {
		return errors.New("it has no @")
	}
	return nil
}

func (t tariff) MarshalJSON() ([]byte, error) { return fmt.Appendf(nil, "%d.%02d", t/100, t%100), nil }

type Subscribe struct {
	ID   int64 `json:"id,string"`
	To   mailbox
	Days int `json:"days,omitempty"`
}

type subscription struct {
	ID     int64 `json:"id,string"`
	To     mailbox
	Days   int     `json:"days,omitempty"`
	Tariff *tariff `json:"tariff,omitzero"`
}

var errSubscribed = quorate.Errorf(quorate.CodeConflict, "it exists")

func (s Subscribe) Apply(*quorate.Tx) (subscription, error) {
	made := subscription{ID: s.ID, To: s.To, Days: s.Days}
	switch {
	case s.To == "twice@b":
		return made, errSubscribed.With([]subscription{made})
	case s.Days > 0:
		made.Tariff = new(tariff(1250))
	}
	return made, nil
}

// Roll has no fields.
type Roll struct{}

func (Roll) Read(*quorate.View) (bool, error) { return true, nil }

var subscriptions = quorate.Define("subscriptions", quorate.Write[Subscribe]("SUBSCRIBE", ""), quorate.Read[Roll]("ROLL", ""))

func TestJSON_MethodsAndOptions_OverHTTP(t *testing.T) {
	const id = `"id":"9007199254740993"`
	handler := httpapi.New(httpapi.Config{Executor: inmem.New(subscriptions)}).Handler()
	arguments, result := jsonschema.Of(bridge.Operation(sample.MustOperation(t, subscriptions, "SUBSCRIBE")).Signature())
	for _, c := range []struct {
		body, want string
		fitsSchema bool
	}{
		{`{` + id + `,"to":"Ann@B"}`, `"value":{` + id + `,"to":"ann@b"}`, true},
		{`{` + id + `,"to":"a@b","days":2}`, `"value":{` + id + `,"to":"a@b","days":2,"tariff":12.50}`, true},
		{`{` + id + `,"to":"twice@b"}`, `"value":[{` + id + `,"to":"twice@b"}]`, true},
		{`{` + id + `,"to":"nope"}`, `it has no @`, true},
		{`{"id":7,"to":"a@b"}`, `has the option string`, false},
		{`{"id":"seven","to":"a@b"}`, `does not contain the JSON`, false},
		{`{"to":"a@b"}`, `is missing`, false},
	} {
		for path, body := range map[string]string{"subscribe": c.body, "txn": `{"each":true,"then":[{"subscribe":` + c.body + `}]}`} {
			w := httptest.NewRecorder()
			if handler.ServeHTTP(w, httptest.NewRequest("POST", "http://127.0.0.1/"+path, strings.NewReader(body))); !strings.Contains(w.Body.String(), c.want) {
				t.Errorf("%s:\ngot  %swant %s", body, w.Body, c.want)
			}
			var reply struct{ Value json.RawMessage }
			if path == "subscribe" && w.Code == 200 {
				if err := errors.Join(json.Unmarshal(w.Body.Bytes(), &reply), taken(t, mustCompile(t, result), string(reply.Value))); err != nil {
					t.Errorf("%s does not fit its schema: %v", w.Body, err)
				}
			}
		}
		if err := taken(t, mustCompile(t, arguments), c.body); (err == nil) != c.fitsSchema {
			t.Errorf("the schema of the arguments says of %s: %v", c.body, err)
		}
	}
}

// A Go caller passes values, which no unmarshaler sees.
func TestJSON_MethodsAndOptions_LeaveGoCallersAlone(t *testing.T) {
	on, want := inmem.New(subscriptions), subscription{ID: 1<<53 + 1, To: "Nope"}
	var got subscription
	result, err := kv.Txn{Then: []any{Subscribe{ID: want.ID, To: want.To}}}.Do(t.Context(), on)
	if err != nil || result.Results[0].Value.Into(&got) != nil || got != want {
		t.Errorf("a transaction returns %+v: %v", got, err)
	}
	if _, err := (kv.Txn{Then: []any{Roll{}}}).Do(t.Context(), on); err != nil {
		t.Errorf("a transaction with an operation without fields: %v", err)
	}
	want.To = "twice@b"
	_, err = quorate.Do(t.Context(), on, Subscribe{ID: want.ID, To: want.To})
	var data []subscription
	if e, ok := errors.AsType[*quorate.Error](err); !ok || e.Value.Into(&data) != nil || len(data) != 1 || data[0] != want {
		t.Errorf("the error %v has the data %+v", err, data)
	}
}

func TestErrorWith_KeepsAStringWithTheOptionString(t *testing.T) {
	type label struct {
		Text  string  `json:"text,string"`
		Maybe *string `json:"maybe,string"`
	}
	for _, want := range []label{{Text: "a"}, {`"a"`, new("")}} {
		var got label
		if e := errSubscribed.With(want); e.Value.Into(&got) != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%v has the data %+v, want %+v", e, got, want)
		}
	}
}
